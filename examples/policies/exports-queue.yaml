# Ten exports a second per tenant, evenly spaced. An early request waits if its turn comes within 2 s.
name: exports-queue
dimensions: [tenant]
algorithm: leaky_bucket
limit: 10
window: 1s
burst: 5
when: "request.path.startsWith('/export') && tenant != ''"
action: queue
max_wait: 2s
