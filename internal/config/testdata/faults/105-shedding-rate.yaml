listeners: [{name: web, address: ":8000"}]
backpressure: {load_shedding: {shedding_rate: -0.1}}
