listeners: [{name: web, address: ":8000"}]
backpressure: {load_shedding: {priority_levels: [{level: 0, multiplier: 0.1}, {level: 3, multiplier: 1}]}}
