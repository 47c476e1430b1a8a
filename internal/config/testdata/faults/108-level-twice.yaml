listeners: [{name: web, address: ":8000"}]
backpressure:
  load_shedding:
    priority_levels:
      - {level: 1, multiplier: 0.1}
      - {level: 2, multiplier: 0.5}
      - {level: 1, multiplier: 1}
