telemetry: {access_log: {output: "off"}}
pools: [{name: api, endpoints: [{address: "127.0.0.1:9742"}], connections: {max: 1000}}]
routes: [{name: api, pool: api}]
analytics: {interval: 1h}
