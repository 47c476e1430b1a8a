route:
  receiver: default
  group_by: [alertname, job, namespace, pool]

receivers:
  - name: default   # sends nothing until you add slack_configs, webhook_configs or the like

inhibit_rules:
  # A pool that is down explains its own warnings.
  - source_matchers: ['alertname="WeirPoolDown"']
    target_matchers: ['severity="warning"']
    equal: [job, namespace, pool]
  # Both fire for an application's 5xx.
  - source_matchers: ['alertname="WeirRouteFailing"']
    target_matchers: ['alertname="WeirServerErrors"']
    equal: [job, namespace, route]
