# This counts tokens without `api`, as configurations of earlier releases do.
listeners: [{name: web, address: "127.0.0.1:8000"}]
dimensions: [{name: tenant, from: "header:x-tenant", default: anonymous}] # clients can forge this; for billing, use auth and customer
pools:
  - name: models
    endpoints: [{address: "127.0.0.1:9000"}]
    timeout: {response_header: 10m} # time to wait for a non-streaming response, or between stream events
    connections: {max: 64}          # concurrent requests per server
    load_metric: named_metrics.kv_cache_usage_perc # for vLLM; set to off if your server doesn't report load
backpressure:
  queue: {by: tenant, share: time, max_wait: 30s} # tenants get equal server time
  signals: {endpoints: 100%, queue_delay: 10s}
  load_shedding: {}
routes:
  - name: chat
    match: {path: "~^/v1/(chat/)?completions$", methods: [POST]}
    pool: models
    body: 16MiB
    request:
      json: # chat streams report usage only on request
        set: [{path: stream_options.include_usage, json: "true", if: stream}]
        max: 16MiB
  - &large {name: embeddings, match: {path: /v1/embeddings}, pool: models, body: 16MiB, request: {json: {max: 16MiB}}}
  # Background responses don't report usage, so this route disables background mode.
  - {<<: *large, name: responses, match: {path: "~^/v1/responses(/compact)?$"}, request: {json: {max: 16MiB, remove: [background]}}}
  - {<<: *large, name: messages, match: {path: /v1/messages}}
  - {<<: *large, name: gemini, match: {path: "~^/v1beta/models/[^/]+:(generateContent|streamGenerateContent)$"}}
  - {<<: *large, name: ollama, match: {path: /api/chat}}
  # These have no policy, so they are free.
  - {name: stored, match: {path: "~^/v1/responses/resp_"}, pool: models}
  - {name: list, match: {path: "~^/(v1/models|v1beta/models|api/tags)(/|$)", methods: [GET]}, pool: models, encoded_slash: true}
  - {<<: *large, name: count, match: {path: "~^/(v1/messages/count_tokens|v1/responses/input_tokens|v1beta/models/[^/:]+:countTokens)$"}}
usage: {units: tokens} # bill for tokens; the free routes aren't billed
policies:
  - name: tokens
    routes: [chat, responses, embeddings, messages, gemini, ollama]
    dimensions: [tenant]
    algorithm: quota # with several gateways, add scope: cluster
    limit: 1000000
    window: month
    cost: >-
      (request.json_bytes < 600000 || route == "embeddings" ? request.json_bytes / 3 : 200000) + (
        route == "embeddings" ? 0 :
        route == "responses" ? largest([request.json.?max_output_tokens], 4096) :
        route == "messages" ? largest([request.json.?max_tokens], 4096) :
        route == "ollama" ? largest([request.json.?options.?num_predict], 4096) :
        route == "gemini" ?
          largest([request.json.?generationConfig.?maxOutputTokens, request.json.?generationConfig.?max_output_tokens,
            request.json.?generation_config.?maxOutputTokens, request.json.?generation_config.?max_output_tokens], 4096)
          * largest([request.json.?generationConfig.?candidateCount, request.json.?generationConfig.?candidate_count,
            request.json.?generation_config.?candidateCount, request.json.?generation_config.?candidate_count], 1) :
        largest([request.json.?max_tokens, request.json.?max_completion_tokens], 4096)
          * largest([request.json.?n, request.json.?best_of], 1)
          * (type(request.json.?prompt.orValue("")) == list && size(request.json.prompt) > 1
            && type(request.json.prompt[0]) != int ? size(request.json.prompt) : 1))
    settle: >-
      response.status >= 400 && response.status != 504 ? 0 :
      route == "gemini" ? response.json.usageMetadata.totalTokenCount :
      route == "ollama" ? response.json.?prompt_eval_count.orValue(0) + response.json.eval_count :
      route == "messages" ? response.json.usage.input_tokens + response.json.usage.output_tokens
        + response.json.usage.?cache_creation_input_tokens.orValue(0) + response.json.usage.?cache_read_input_tokens.orValue(0) :
      response.json.usage.total_tokens
