apiVersion: v2
name: weir-controller
description: Runs weir as a Kubernetes Gateway, with limits and permits that a Gateway's pods share
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.29.0-0"
keywords: [gateway-api, api-gateway, rate-limiting]
