listeners: [{name: web, address: ":8000"}]
backpressure:
  load_shedding:
    shedding_rate: 0.1
    priority_levels: [{level: 1, multiplier: 0}, {level: 3, multiplier: 0%}]
