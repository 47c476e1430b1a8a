listeners: [{name: web, address: ":8000"}]
backpressure: {load_shedding: {priority_levels: [{level: 4, multiplier: 0.1}, {level: -1, multiplier: 1}, {level: high, multiplier: 1}]}}
