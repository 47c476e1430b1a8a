# These intervals suit a demonstration. The alerts work with up to 1m, which is the default.
global: {scrape_interval: 2s, evaluation_interval: 2s}

rule_files: [rules.yml]

alerting:
  alertmanagers:
    - static_configs: [{targets: ["127.0.0.1:9093"]}]

scrape_configs:
  - job_name: weir   # the rules expect "weir", or a name that starts with "weir-"
    static_configs:
      - {targets: ["127.0.0.1:8081"], labels: {instance: gateway-1}}
      - {targets: ["127.0.0.1:8082"], labels: {instance: gateway-2}}
      - {targets: ["127.0.0.1:8083"], labels: {instance: gateway-3}}
