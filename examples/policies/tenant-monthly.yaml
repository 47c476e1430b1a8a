# A million units per tenant and calendar month, kept across restarts. A write costs five.
name: tenant-monthly
dimensions: [tenant]
when: tenant != ""
algorithm: quota
limit: 1000000
window: month
timezone: Europe/Berlin
cost: "request.method == 'GET' ? 1 : 5"
