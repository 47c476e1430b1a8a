listeners: [{name: web, address: ":8000"}]
pools: [{name: a, demo: {}, connections: {max: "1,024", idle: 0x10}, breaker: {half_open: 1e3}}]
