# At most 3,000 requests per user in any minute. Unlike a fixed window, it allows no double burst at a boundary.
name: user-per-minute
dimensions: [user_id]
algorithm: sliding_window
limit: 3000
window: 1m
granularity: 60
priority: high
