listeners: [{name: web, address: ":8000"}]
backpressure: {load_shedding: {priority_levels: [{level: 1, multiplier: 2}, {level: 2, multiplier: -1}, {level: 3, multiplier: all}]}}
