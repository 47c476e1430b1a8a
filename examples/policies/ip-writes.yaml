# 600 writes a minute per address. Shadow mode only counts the requests that it would refuse.
name: ip-writes
dimensions: [ip]
algorithm: fixed_window
limit: 600
window: 1m
when: "request.method != 'GET' && request.method != 'HEAD'"
mode: shadow
