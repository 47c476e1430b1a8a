listeners: [{name: web, address: ":8000"}]
backpressure: {load_shedding: {priority_levels: [{level: 1}, {multiplier: 0.5}, {level: , multiplier: }]}}
