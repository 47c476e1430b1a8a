listeners: [{name: web, address: ":8000"}]
backpressure: {load_threshold: high, load_shedding: {shedding_rate: nan}}
