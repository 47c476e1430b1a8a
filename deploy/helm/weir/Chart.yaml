apiVersion: v2
name: weir
description: A fleet of weir API gateways that share their limits
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.27.0-0"
keywords: [api-gateway, rate-limiting, quotas, metering]
