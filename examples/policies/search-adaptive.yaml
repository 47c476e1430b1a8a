# About 1,000 searches a second in total: fewer while the server is slow or failing, more while it is healthy.
name: search-adaptive
dimensions: []
algorithm: adaptive
limit: 1000
window: 1s
burst: 500
when: "request.path.startsWith('/search')"
