package vendors

import "fmt"

// openaiOnly are parameters that OpenAI has, and those who follow it closely.
var openaiOnly = []string{"seed", "stream_options", "parallel_tool_calls", "reasoning_effort", "logprobs", "top_logprobs", "logit_bias"}

// Services returns the table. What it says follows the services' documentation, their client libraries and reports of their users.
func Services() []Service {
	gpt51 := Model{
		ID: "gpt-5.1", Context: 400_000, Output: 128_000, Thinks: true,
		Refuses: map[string]string{"max_tokens": "max_completion_tokens", "temperature": "", "top_p": "", "stop": ""},
	}

	return []Service{
		{
			Name: "openai", Kind: "openai", Dialect: "openai", Path: "/v1", Keys: []string{"bearer"}, Responses: true,
			Models: []Model{
				{ID: "gpt-4o", Context: 128_000, Output: 16_384},
				gpt51,
				{ID: "text-embedding-3-small", Context: 8_192, Embeds: true},
			},
			Bounds: []string{"max_tokens", "max_completion_tokens"}, Unknown: 400, Also: append([]string{"metadata", "store", "service_tier", "prompt_cache_key", "safety_identifier", "verbosity"}, openaiOnly...),
			Structured: []string{"json_object", "json_schema"},
			Rules:      []rule{boundWithinModel, schemasHaveProperties, parallelNeedsTools, jsonIsMentioned, idsMatch(`^.{1,64}$`, "string_above_max_length")},
			Errors: map[string]Error{
				BadKey: {Status: 401, Type: "invalid_request_error", Code: "invalid_api_key"}, NoCredit: {Status: 429, Type: "insufficient_quota", Code: "credit_balance_exhausted"},
				RateLimit: {Status: 429, Type: "requests", Code: "rate_limit_exceeded", Wait: true}, Overloaded: {Status: 503, Type: "server_error", Code: "server_is_overloaded"},
				TooLong: {Status: 400, Type: "invalid_request_error", Code: "context_length_exceeded"}, Filtered: {Status: 400, Type: "invalid_request_error", Code: "content_policy_violation"},
				NoModel: {Status: 404, Type: "invalid_request_error", Code: "model_not_found"}, BadRequest: {Status: 400, Type: "invalid_request_error"},
			},
			Form: wrapped, ID: withPrefix("call_"), Usage: detailed, List: plainModel,
		},
		{
			Name: "azure", Kind: "openai", Dialect: "azure", Path: "/openai/v1", Keys: []string{"api-key", "bearer"}, Responses: true,
			Models: []Model{
				{ID: "our-gpt-4o", Context: 128_000, Output: 16_384},
				gpt51,
				{ID: "our-embeddings", Context: 8_192, Embeds: true},
			},
			Bounds: []string{"max_tokens", "max_completion_tokens"}, Unknown: 400, Also: openaiOnly, Structured: []string{"json_object", "json_schema"},
			Rules: []rule{boundWithinModel, schemasHaveProperties, parallelNeedsTools, jsonIsMentioned},
			Errors: map[string]Error{
				BadKey: {Status: 401, Code: "401"}, RateLimit: {Status: 429, Code: "429", Wait: true}, Overloaded: {Status: 429, Type: "server_error", Code: "429", Wait: true},
				TooLong: {Status: 400, Type: "invalid_request_error", Code: "context_length_exceeded"}, Filtered: {Status: 400, Code: "content_filter"},
				NoModel: {Status: 404, Code: "DeploymentNotFound"}, BadRequest: {Status: 400, Type: "invalid_request_error"},
			},
			Form: azureForm, ID: withPrefix("call_"), Usage: detailed, List: plainModel, Stream: StreamTraits{EmptyFirst: true},
		},
		{
			Name: "gemini", Kind: "openai", Dialect: "gemini", Path: "/v1beta/openai", Keys: []string{"bearer", "x-goog-api-key"},
			Models: []Model{
				{ID: "models/gemini-3-pro", Context: 1_048_576, Output: 65_536, Thinks: true},
				{ID: "models/gemini-embedding-001", Context: 2_048, Embeds: true},
			},
			Bounds: []string{"max_tokens", "max_completion_tokens"}, Unknown: 400, Also: []string{"stream_options", "reasoning_effort", "seed", "extra_body"}, Structured: []string{"json_object", "json_schema"},
			Rules: []rule{boundWithinModel, noDeveloper(400), schemasAreObjects, signaturesReturn},
			Errors: map[string]Error{
				BadKey: {Status: 400, Type: "INVALID_ARGUMENT", Code: "API_KEY_INVALID", Text: "API key not valid. Please pass a valid API key."}, NoCredit: {Status: 402, Type: "RESOURCE_EXHAUSTED"},
				RateLimit: {Status: 429, Type: "RESOURCE_EXHAUSTED", Wait: true}, Overloaded: {Status: 503, Type: "UNAVAILABLE"},
				TooLong: {Status: 400, Type: "INVALID_ARGUMENT", Text: "The input token count (1100000) exceeds the maximum number of tokens allowed (1048576)."}, Filtered: {Status: Silent, Code: "content_filter"},
				NoModel: {Status: 404, Type: "NOT_FOUND"}, BadRequest: {Status: 400, Type: "INVALID_ARGUMENT"},
			},
			Form: listed, ID: withPrefix("function-call-"), Usage: basic, List: plainModel, Stream: StreamTraits{NoIndex: true, WholeCalls: true, CallsEndWithStop: true},
		},
		{
			Name: "mistral", Kind: "openai", Dialect: "mistral", Path: "/v1", Keys: []string{"bearer"},
			Models: []Model{
				{ID: "mistral-large-latest", Context: 131_072},
				{ID: "magistral-medium-latest", Context: 40_960, Thinks: true},
				{ID: "mistral-embed", Context: 8_192, Embeds: true},
			},
			Bounds: []string{"max_tokens"}, Unknown: 422, Also: []string{"random_seed", "parallel_tool_calls", "safe_prompt", "prompt_mode", "prediction"}, Not: []string{"user"}, MessageFields: []string{"assistant.prefix", "tool.name"},
			Structured: []string{"json_object", "json_schema"},
			Rules:      []rule{boundBelowContext(422), noDeveloper(422), idsMatch(`^[a-zA-Z0-9]{9}$`, "3280"), assistantAfterTool, contentOrCalls},
			Errors: map[string]Error{
				BadKey: {Status: 401, Type: "unauthorized"}, NoCredit: {Status: 402, Type: "payment_required"}, RateLimit: {Status: 429, Type: "rate_limited", Code: "1300", Wait: true},
				Overloaded: {Status: 503, Type: "service_unavailable"}, TooLong: {Status: 400, Type: "invalid_request_prompt", Code: "3051", Text: "Prompt contains 140000 tokens, too large for model with 131072 maximum context length"},
				NoModel: {Status: 400, Type: "invalid_model", Code: "1500", Text: "Invalid model: unknown"}, BadRequest: {Status: 400, Type: "invalid_request_error"},
			},
			Form: bare, ID: func(n int) string { return fmt.Sprintf("M%08d", n) }, Thoughts: "content", Usage: cachedBeside, List: mistralModel, Stream: StreamTraits{UsageUnasked: true, WholeCalls: true},
		},
		{
			Name: "deepseek", Kind: "openai", Dialect: "deepseek", Path: "", Keys: []string{"bearer"},
			Models: []Model{{ID: "deepseek-chat", Context: 131_072, Output: 65_536, Thinks: true}},
			Bounds: []string{"max_tokens"}, Also: openaiOnly, Structured: []string{"json_object"},
			Rules: []rule{withStatus(422, boundWithinModel), noDeveloper(422), textsAreStrings, jsonIsMentioned, thoughtsReturn},
			Errors: map[string]Error{
				BadKey: {Status: 401, Type: "authentication_error", Code: "invalid_request_error"}, NoCredit: {Status: 402, Type: "unknown_error", Code: "invalid_request_error", Text: "Insufficient Balance"},
				RateLimit: {Status: 429, Type: "rate_limit_error"}, Overloaded: {Status: 503, Type: "service_unavailable_error"}, TooLong: {Status: 400, Type: "invalid_request_error", Code: "invalid_request_error"},
				Filtered: {Status: Silent, Code: "content_filter"},
				NoModel: {
					Status: 400, Type: "invalid_request_error", Code: "invalid_request_error",
					Text: "The supported API model names are deepseek-chat, but you passed unknown.",
				},
				BadRequest: {Status: 400, Type: "invalid_request_error", Code: "invalid_request_error"},
			},
			Form: wrapped, ID: withPrefix("call_00_"), Thoughts: "reasoning_content", Usage: hitAndMiss, List: plainModel, Stream: StreamTraits{Comment: "keep-alive"},
		},
		{
			Name: "xai", Kind: "openai", Dialect: "xai", Path: "/v1", Keys: []string{"bearer"},
			Models: []Model{{ID: "grok-4", Context: 256_000, Thinks: true, Refuses: map[string]string{"reasoning_effort": "", "stop": "", "presence_penalty": "", "frequency_penalty": ""}}},
			Bounds: []string{"max_tokens", "max_completion_tokens"}, Unknown: 400, Also: openaiOnly, Structured: []string{"json_object", "json_schema"},
			Errors: map[string]Error{
				BadKey: {Status: 400, Type: "Client specified an invalid argument", Text: "Incorrect API key provided: ke***ai. You can obtain an API key from https://console.x.ai."}, NoCredit: {Status: 403, Type: "The caller does not have permission to execute the specified operation", Text: "Your newly created team doesn't have any credits yet."},
				RateLimit: {Status: 429, Type: "Some resource has been exhausted"}, Overloaded: {Status: 503, Type: "The service is currently unavailable"},
				TooLong: {Status: 400, Type: "Client specified an invalid argument", Text: "This model's maximum prompt length is 256000 but the request contains 300000 tokens."}, Filtered: {Status: 403, Type: "The content was refused by the safety check", Text: "Content violates usage guidelines."},
				NoModel:    {Status: 400, Type: "invalid-argument", Text: "Model not found: unknown"},
				BadRequest: {Status: 400, Type: "Client specified an invalid argument"},
			},
			Form: coded, ID: withPrefix("call_"), Thoughts: "reasoning_content", Usage: beside, List: plainModel, Stream: StreamTraits{WholeCalls: true, NoIndex: true, ErrorsAsJSON: true},
		},
		{
			Name: "groq", Kind: "openai", Dialect: "groq", Path: "/openai/v1", Keys: []string{"bearer"},
			Models: []Model{{ID: "llama-3.3-70b-versatile", Context: 131_072, Output: 32_768}, {ID: "qwen/qwen3-32b", Context: 131_072, Output: 40_960, Thinks: true}},
			Bounds: []string{"max_tokens", "max_completion_tokens"}, Unknown: 400, Also: append([]string{"service_tier", "reasoning_format"}, openaiOnly...), MessageFields: []string{"name", "reasoning"}, Structured: []string{"json_object", "json_schema"},
			Rules: []rule{boundWithinModel},
			Errors: map[string]Error{
				BadKey: {Status: 401, Type: "invalid_request_error", Code: "invalid_api_key"}, RateLimit: {Status: 429, Type: "tokens", Code: "rate_limit_exceeded", Wait: true},
				Overloaded: {Status: 503, Type: "internal_server_error"}, TooLong: {Status: 400, Type: "invalid_request_error", Code: "context_length_exceeded", Text: "Please reduce the length of the messages or completion."},
				NoModel: {Status: 404, Type: "invalid_request_error", Code: "model_not_found"}, BadRequest: {Status: 400, Type: "invalid_request_error"},
			},
			Form: wrapped, ID: withPrefix("call_"), Thoughts: "reasoning", Usage: basic, List: groqModel,
			Stream: StreamTraits{WholeCalls: true, Channel: true},
		},
		{
			Name: "openrouter", Kind: "openai", Dialect: "openrouter", Path: "/api/v1", Keys: []string{"bearer"},
			Models: []Model{{ID: "anthropic/claude-sonnet-4.5", Context: 200_000, Output: 64_000, Thinks: true}, {ID: "meta-llama/llama-3.3-70b-instruct", Context: 131_072, Output: 16_384}},
			Bounds: []string{"max_tokens"}, Also: openaiOnly, Structured: []string{"json_object", "json_schema"},
			Rules: []rule{argumentsAreJSON, detailsReturn},
			Errors: map[string]Error{
				BadKey: {Status: 401}, NoCredit: {Status: 402}, RateLimit: {Status: 429, Wait: true}, Overloaded: {Status: 502}, TooLong: {Status: 400}, Filtered: {Status: 403},
				NoModel: {Status: 400, Text: "unknown is not a valid model ID"}, BadRequest: {Status: 400},
			},
			Form: routed, ID: withPrefix("call_openrouter_"), Thoughts: "reasoning_details", Usage: detailed, List: openrouterModel,
			Stream: StreamTraits{UsageUnasked: true, Comment: "OPENROUTER PROCESSING", ErrorsInside: true},
		},
		{
			Name: "together", Kind: "openai", Dialect: "together", Path: "/v1", Keys: []string{"bearer"},
			Models: []Model{{ID: "meta-llama/Llama-3.3-70B-Instruct-Turbo", Context: 131_072}, {ID: "BAAI/bge-large-en-v1.5", Context: 512, Embeds: true}},
			Bounds: []string{"max_tokens"}, Also: openaiOnly, Structured: []string{"json_object", "json_schema"}, Rules: []rule{sumWithinContext},
			Errors: map[string]Error{
				BadKey: {Status: 401, Type: "invalid_request_error", Code: "invalid_api_key"}, NoCredit: {Status: 402, Type: "credit_limit"}, RateLimit: {Status: 429, Type: "rate_limit"},
				Overloaded: {Status: 503, Type: "service_unavailable"}, TooLong: {Status: 403, Type: "invalid_request_error", Text: "`inputs` tokens + `max_new_tokens` must be <= 131073. Given: 140000"}, NoModel: {Status: 404, Type: "invalid_request_error", Code: "model_not_available"},
				BadRequest: {Status: 400, Type: "invalid_request_error"},
			},
			Form: wrapped, ID: withPrefix("call_"), Usage: basic, List: openrouterModel, BareList: true, Stream: StreamTraits{UsageUnasked: true},
		},
		{
			Name: "vllm", Kind: "openai", Dialect: "vllm", Path: "/v1", Keys: []string{"bearer"},
			Models: []Model{{ID: "Qwen/Qwen3-8B", Context: 40_960, Thinks: true}},
			Bounds: []string{"max_tokens", "max_completion_tokens"}, Also: openaiOnly, Structured: []string{"json_object", "json_schema"}, Rules: []rule{boundWithinContext, argumentsAreJSON},
			Errors: map[string]Error{
				BadKey: {Status: 401, Type: "Unauthorized"}, TooLong: {Status: 400, Type: "BadRequestError"}, NoModel: {Status: 404, Type: "NotFoundError"}, Overloaded: {Status: 503, Type: "ServiceUnavailableError"},
				BadRequest: {Status: 400, Type: "BadRequestError"},
			},
			Form: numbered, ID: withPrefix("chatcmpl-tool-"), Thoughts: "reasoning", Usage: basic, List: vllmModel,
		},
		{
			Name: "llamacpp", Kind: "openai", Dialect: "llamacpp", Path: "/v1",
			Models: []Model{{ID: "qwen3-4b-q4.gguf", Context: 8_192, Thinks: true}},
			Bounds: []string{"max_tokens", "n_predict"}, Also: openaiOnly, Structured: []string{"json_object", "json_schema"}, Rules: []rule{argumentsAreJSON},
			Errors: map[string]Error{
				Overloaded: {Status: 503, Type: "unavailable_error"}, TooLong: {Status: 400, Type: "exceed_context_size_error", Text: "the request exceeds the available context size, try increasing it"}, BadRequest: {Status: 400, Type: "invalid_request_error"},
			},
			Form: numbered, ID: withPrefix(""), Thoughts: "reasoning_content", Usage: basic, List: llamaModel,
		},
		{
			Name: "lmstudio", Kind: "openai", Dialect: "lmstudio", Path: "/v1",
			Models: []Model{{ID: "openai/gpt-oss-20b", Context: 4_096}, {ID: "text-embedding-nomic-embed-text-v1.5", Context: 2_048, Embeds: true}},
			Bounds: []string{"max_tokens"}, Also: openaiOnly, Structured: []string{"json_schema"},
			Errors: map[string]Error{TooLong: {Status: Silent, Code: "stop"}, BadRequest: {Status: 400, Type: "invalid_request_error"}, NoModel: {Status: 404, Type: "invalid_request_error", Code: "model_not_found"}},
			Form:   wrapped, ID: func(n int) string { return fmt.Sprintf("%09d", n) }, Usage: basic, List: plainModel,
		},
		{
			Name: "tgi", Kind: "openai", Dialect: "tgi", Path: "/v1",
			Models: []Model{{ID: "meta-llama/Llama-3.1-8B-Instruct", Context: 8_192}},
			Bounds: []string{"max_tokens"}, Also: openaiOnly, Structured: []string{"json_object", "json_schema"}, Rules: []rule{sumWithinContext},
			Errors: map[string]Error{TooLong: {Status: 422, Type: "validation", Text: "Input validation error: `inputs` tokens + `max_new_tokens` must be <= 8192. Given: 9000"}, Overloaded: {Status: 429, Type: "overloaded"}, BadRequest: {Status: 422, Type: "template_error"}},
			Form:   plain, ID: withPrefix(""), Usage: basic, List: plainModel,
		},
		{
			Name: "anthropic", Kind: "anthropic", Keys: []string{"x-api-key", "bearer"},
			Models: []Model{
				{ID: "claude-sonnet-4-5", Context: 200_000, Output: 64_000},
				{ID: "claude-opus-5", Context: 1_000_000, Output: 128_000, Thinks: true, Refuses: map[string]string{"temperature": "", "top_p": "", "top_k": ""}},
			},
			Bounds: []string{"max_tokens"},
			Rules:  []rule{boundWithinModel, schemasAreObjects, plainSchema, idsMatch(`^[a-zA-Z0-9_-]+$`, ""), thinkingReturns},
			Errors: map[string]Error{
				BadKey: {Status: 401, Type: "authentication_error"}, NoCredit: {Status: 402, Type: "billing_error"}, RateLimit: {Status: 429, Type: "rate_limit_error", Wait: true},
				Overloaded: {Status: 529, Type: "overloaded_error"}, TooLong: {Status: 400, Type: "invalid_request_error", Text: "prompt is too long: 210000 tokens > 200000 maximum"}, Filtered: {Status: Silent, Code: "content_filter"},
				NoModel: {Status: 404, Type: "not_found_error"}, BadRequest: {Status: 400, Type: "invalid_request_error"},
			},
			Form: typed, ID: withPrefix("toolu_"), Usage: anthropicUsage, List: claudeModel,
			Ends: map[string]string{"stop": "end_turn", "length": "max_tokens", "tool_calls": "tool_use", "content_filter": "refusal"},
		},
		{
			Name: "bedrock", Kind: "bedrock", Keys: []string{"bearer", "sigv4"},
			Models: []Model{
				{ID: "anthropic.claude-sonnet-4-5-20250929-v1:0", Context: 200_000, Output: 64_000, Thinks: true},
				{ID: "amazon.nova-pro-v1:0", Context: 300_000, Output: 10_000},
			},
			Rules: []rule{boundWithinModel, schemasAreObjects, idsMatch(`^[a-zA-Z0-9_.:-]{1,64}$`, ""), noTrailingSpace, thinkingReturns},
			Errors: map[string]Error{
				BadKey: {Status: 403, Type: "AccessDeniedException"}, RateLimit: {Status: 429, Type: "ThrottlingException"}, Overloaded: {Status: 503, Type: "ServiceUnavailableException"},
				TooLong: {Status: 400, Type: "ValidationException", Text: "Input is too long for requested model."}, Filtered: {Status: Silent, Code: "content_filter"}, NoModel: {Status: 404, Type: "ResourceNotFoundException"},
				BadRequest: {Status: 400, Type: "ValidationException"},
			},
			Bounds: []string{"inferenceConfig.maxTokens"}, Form: named, ID: withPrefix("tooluse_"), Usage: bedrockUsage, List: foundationModel,
			Ends: map[string]string{"stop": "end_turn", "length": "max_tokens", "tool_calls": "tool_use", "content_filter": "guardrail_intervened"},
		},
		{
			Name: "ollama", Kind: "ollama",
			Models: []Model{{ID: "llama3.2:latest", Context: 4_096}, {ID: "qwen3:8b", Context: 4_096, Thinks: true}, {ID: "nomic-embed-text:latest", Context: 2_048, Embeds: true}},
			Errors: map[string]Error{
				Overloaded: {Status: 503}, TooLong: {Status: Silent, Type: "I no longer know what you asked.", Code: "stop"}, NoModel: {Status: 404}, BadRequest: {Status: 400},
			},
			Form: plain, ID: withPrefix("call_"), Usage: ollamaUsage, List: ollamaModel, Ends: map[string]string{"tool_calls": "stop", "content_filter": "stop"},
		},
		{
			Name: "ollama-v1", Kind: "openai", Dialect: "openai", Path: "/v1",
			Models: []Model{{ID: "llama3.2:latest", Context: 4_096}, {ID: "nomic-embed-text:latest", Context: 2_048, Embeds: true}},
			Bounds: []string{"max_tokens"}, Also: openaiOnly, Structured: []string{"json_object", "json_schema"}, Rules: []rule{argumentsAreJSON},
			Errors: map[string]Error{Overloaded: {Status: 503, Type: "api_error"}, TooLong: {Status: Silent, Type: "I no longer know what you asked.", Code: "stop"}, NoModel: {Status: 404, Type: "not_found_error"}, BadRequest: {Status: 400, Type: "invalid_request_error"}},
			Form:   wrapped, ID: withPrefix("call_"), Thoughts: "reasoning", Usage: basic, List: plainModel, Stream: StreamTraits{LostErrors: true},
		},
	}
}

func withPrefix(prefix string) func(int) string {
	return func(n int) string { return fmt.Sprintf("%s%016d", prefix, n) }
}

func withStatus(status int, check rule) rule {
	return func(r *request) *refusal {
		bad := check(r)
		if bad != nil {
			bad.status = status
		}
		return bad
	}
}
