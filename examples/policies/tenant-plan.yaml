# 500 requests a second per tenant, and more for some. The tenant's users share it: see user-in-tenant.yaml.
name: tenant-plan
dimensions: [tenant]
when: tenant != ""
algorithm: token_bucket
limit: 500
window: 1s
burst: 1000
overrides:
  - {when: "tenant == 'acme'", limit: 5000, burst: 10000}
  - {when: "tenant in ['globex', 'initech']", limit: 2000, burst: 4000}
