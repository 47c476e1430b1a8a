listeners: [{name: web, address: ":8000"}]
backpressure:
  queue:
    by: ip
    weights:
      - {value: gold, weight: 4}
      - {value: silver, weight: 0}
      - {value: bronze, weight: 1001}
      - {value: gold, weight: 2}
      - {weight: 2}
      - {value: tin}
      - gold
    default_weight: 0
