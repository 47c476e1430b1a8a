telemetry: {access_log: {output: "off"}}
dimensions: [{name: client, from: "query:client"}]
routes: [{name: all, respond: {body: ok}}]
policies: [{name: daily, dimensions: [client], limit: 1, window: 24h}]
