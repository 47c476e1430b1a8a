package modelapi

import (
	"net/http"

	"weir/internal/config"
)

const (
	get  = http.MethodGet
	post = http.MethodPost
)

var apis = map[string]*API{"openai": openAI, "anthropic": anthropic, "gemini": gemini, "ollama": ollama}

// OpenAI's API is also that of Azure, vLLM, llama.cpp and most others. n_predict and n_cmpl are llama.cpp's.
var (
	openAI = &API{KeyHeader: "api-key", Calls: []*Call{
		metered(`/chat/completions`, chatRequest, chatResponse).askingForUsage(),
		metered(`(/v1|/deployments/[\w.-]+)/completions`, completionsRequest, chatResponse).askingForUsage(),
		metered(`/responses(/compact)?`, responsesRequest, responsesResponse).editing(noBackground),
		metered(`(^|/v1|/openai|/deployments/[\w.-]+)/embeddings`, requestFields{media: openAIMedia}, chatResponse),
		free(`/responses/input_tokens`, post),
		free(`/responses/resp_[\w=-]+(/input_items)?`, get, http.MethodDelete),
		free(`/responses/resp_[\w=-]+/cancel`, post),
		free(`(^|/v1|/openai)/models(/.+)?`, get),
	}}

	// A background response reports no usage.
	noBackground = config.JSONTransform{Remove: []string{"background"}}

	openAIMedia = []string{"image_url", "image_url.url", "input_audio.data", "audio_url.url", "video_url.url",
		"file_data", "file_id", "file_url"}

	chatRequest = requestFields{
		generates: true,
		limit:     at("max_tokens", "max_completion_tokens", "n_predict"),
		choices:   at("n", "n_cmpl"),
		media:     openAIMedia,
	}
	completionsRequest = requestFields{
		generates: true,
		limit:     at("max_tokens", "n_predict"),
		choices:   at("n", "n_cmpl", "best_of"),
		prompts:   "prompt",
	}
	chatResponse = responseFields{
		input:   at("usage.prompt_tokens"),
		output:  at("usage.completion_tokens"),
		cached:  at("usage.prompt_tokens_details.cached_tokens"),
		written: at("usage.prompt_tokens_details.cache_write_tokens"),
		total:   at("usage.total_tokens"),
		text: at("choices[0].text", "choices[0].delta.content", "choices[0].delta.reasoning", "choices[0].delta.reasoning_content",
			"choices[0].delta.tool_calls[0].function.arguments"),
		event: at("choices"),
		end:   at("choices[0].finish_reason"),
	}

	responsesRequest  = requestFields{generates: true, limit: at("max_output_tokens"), media: openAIMedia}
	responsesResponse = responseFields{
		input:     at("usage.input_tokens"),
		output:    at("usage.output_tokens"),
		cached:    at("usage.input_tokens_details.cached_tokens"),
		written:   at("usage.input_tokens_details.cache_write_tokens"),
		total:     at("usage.total_tokens"),
		text:      at("delta"),
		event:     at("type"),
		end:       at("type"),
		endValues: []string{"response.completed", "response.incomplete"},
	}
)

// googleHiders select the fields or the format of a response in all of Google's APIs.
var googleHiders = []string{"fields", "$fields", "x-goog-fieldmask", "callback", "$callback", "alt", "$alt"}

// The paths with rawPredict are those of Claude on Vertex AI.
var (
	anthropic = &API{dialect: Anthropic, Calls: []*Call{
		metered(`/v1/messages`, messagesRequest, messagesResponse),
		metered(`/anthropic/models/claude[\w.@-]*:(rawPredict|streamRawPredict)`, messagesRequest, messagesResponse).
			hiddenBy(googleHiders...),
		free(`/anthropic/models/count-tokens:rawPredict`, post),
		free(`/v1/messages/count_tokens`, post),
		free(`/v1/models(/.+)?`, get),
	}}

	messagesRequest  = requestFields{generates: true, limit: at("max_tokens"), media: []string{"source.data", "source.url", "source.file_id"}}
	messagesResponse = responseFields{
		input:      at("usage.input_tokens", "usage.cache_creation_input_tokens", "usage.cache_read_input_tokens"),
		output:     at("usage.output_tokens"),
		cached:     at("usage.cache_read_input_tokens"),
		written:    at("usage.cache_creation_input_tokens"),
		iterations: at("usage.iterations"),
		text:       at("delta.text", "delta.thinking", "delta.partial_json"),
		end:        at("delta.stop_reason"),
	}
)

// Gemini accepts each name in two spellings. Only its newer embedding models report their usage.
var (
	gemini = &API{dialect: Gemini, KeyHeader: "x-goog-api-key", KeyParam: "key", Calls: []*Call{
		metered(`/models/[\w.@-]+:(generateContent|streamGenerateContent)`, generateRequest, generateResponse).
			hiddenBy(googleHiders...),
		metered(`/models/[\w.@-]+:(embedContent|batchEmbedContents)`, requestFields{media: generateRequest.media}, embedResponse).
			hiddenBy(googleHiders...).withOptionalUsage(),
		metered(`/interactions`, interactionRequest, interactionResponse).hiddenBy(googleHiders...).editing(noBackground),
		free(`/interactions/[\w=-]+`, get, http.MethodDelete),
		free(`/interactions/[\w=-]+/cancel`, post),
		free(`/models/[\w.@-]+:countTokens`, post),
		free(`/v1(alpha|beta)?/models(/[\w.@-]+)?`, get),
	}}

	generateRequest = requestFields{
		generates: true,
		limit: at("generationConfig.maxOutputTokens", "generationConfig.max_output_tokens",
			"generation_config.maxOutputTokens", "generation_config.max_output_tokens"),
		choices: at("generationConfig.candidateCount", "generationConfig.candidate_count",
			"generation_config.candidateCount", "generation_config.candidate_count"),
		media: []string{"inlineData.data", "inline_data.data", "fileData.fileUri", "file_data.file_uri"},
	}
	generateResponse = responseFields{
		input:   at("usageMetadata.promptTokenCount", "usageMetadata.toolUsePromptTokenCount"),
		output:  at("usageMetadata.candidatesTokenCount", "usageMetadata.thoughtsTokenCount"),
		cached:  at("usageMetadata.cachedContentTokenCount"),
		total:   at("usageMetadata.totalTokenCount"),
		text:    at("candidates[0].content.parts[0].text"),
		event:   at("candidates"),
		end:     at("candidates[0].finishReason"),
		blocked: at("promptFeedback.blockReason"),
	}
	embedResponse = responseFields{input: at("usageMetadata.promptTokenCount"), total: at("usageMetadata.totalTokenCount")}

	interactionRequest = requestFields{
		generates: true,
		limit: at("generation_config.max_output_tokens", "generation_config.maxOutputTokens",
			"generationConfig.max_output_tokens", "generationConfig.maxOutputTokens"),
		media: []string{"input.data", "input.uri", "content.data", "content.uri", "result.data"},
	}
	interactionResponse = responseFields{
		input:     at("usage.total_input_tokens", "usage.total_tool_use_tokens"),
		output:    at("usage.total_output_tokens", "usage.total_thought_tokens"),
		cached:    at("usage.total_cached_tokens"),
		total:     at("usage.total_tokens"),
		text:      at("delta.text", "delta.content.text"),
		event:     at("event_type"),
		end:       at("event_type"),
		endValues: []string{"interaction.completed", "interaction.complete"},
	}
)

// Ollama's older /api/embeddings reports no usage. Its command line begins with HEAD /.
var (
	ollama = &API{Calls: []*Call{
		metered(`/api/(chat|generate)`, ollamaRequest, ollamaResponse).ignoringType(),
		metered(`/api/embed`, requestFields{}, ollamaEmbedResponse).ignoringType(),
		free(`/api/show`, post),
		free(`/api/(tags|ps|version)`, get, http.MethodHead),
		free(`^/`, get, http.MethodHead),
	}}

	ollamaRequest  = requestFields{generates: true, limit: at("options.num_predict"), media: []string{"images"}}
	ollamaResponse = responseFields{
		input:      at("prompt_eval_count"),
		output:     at("eval_count"),
		cached:     at("prompt_eval_cached_count"),
		text:       at("response", "thinking", "message.content", "message.thinking"),
		event:      at("done"),
		end:        at("done"),
		omitsZeros: true,
	}
	ollamaEmbedResponse = responseFields{input: at("prompt_eval_count"), event: at("embeddings"), omitsZeros: true}
)
