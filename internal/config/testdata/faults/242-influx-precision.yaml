listeners: [{name: web, address: ":8000"}]
telemetry: {influx: {url: "http://db:8086/write?db=weir&precision=s"}}
