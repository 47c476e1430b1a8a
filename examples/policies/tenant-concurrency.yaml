# At most 100 requests in progress per tenant, so one tenant's slow requests leave room for the others.
name: tenant-concurrency
dimensions: [tenant]
when: tenant != ""
algorithm: concurrency
limit: 100
