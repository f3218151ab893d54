package extrabody

import (
	"slices"
	"strings"
)

// names are member names, each in one of its spellings.
type names []string

func (list names) has(name string) bool {
	return slices.ContainsFunc(list, func(other string) bool { return sameName(name, other) })
}

var separators = strings.NewReplacer("_", "", "-", "")

func sameName(a, b string) bool {
	return strings.EqualFold(separators.Replace(a), separators.Replace(b))
}

// refused are the members that would invalidate a call's price, reservation or isolation, by what they set.
var refused = []struct {
	what string
	names
}{
	{"the model", names{
		"model", "models", "model_id", "model_name", "model_arn", "deployment_id", "preset",
		"fallbacks", "fallback_models", "context_window_fallbacks", "content_policy_fallbacks",
	}},
	{"the number of answers", names{
		"n", "n_cmpl", "best_of", "candidate_count", "num_generations", "num_results", "num_return_sequences",
		"num_completions",
	}},
	{"the output limit", names{
		"max_tokens", "max_completion_tokens", "max_output_tokens", "max_new_tokens", "max_tokens_to_sample",
		"max_token_count", "max_gen_len", "max_length", "num_predict", "n_predict",
	}},
	{"a thinking budget, which fails every call with a lower output limit", names{"budget_tokens"}},
	{"a conversation that all callers would share", names{"conversation", "previous_response_id"}},
}

var (
	// opaque members hold labels or schemas, whose names mean nothing to the server.
	opaque = names{"metadata", "request_metadata", "labels", "prompt_variables", "schema", "json_schema", "properties"}

	// priced members select another tariff, or a service that costs extra.
	priced = names{
		"service_tier", "speed", "inference_geo", "performance_config", "guardrail_config", "provider", "plugins",
		"tools", "web_search_options", "search_parameters", "enable_search", "data_sources", "prediction",
		"modalities", "prompt_cache_options", "cache_control",
	}

	// credentials are fields that usually hold a credential. The names of package mask don't fit request
	// bodies: they include eos_token, and lack connection_string.
	credentials = names{
		"key", "api_key", "token", "access_token", "authorization", "authorization_token", "secret", "client_secret",
		"aws_secret_access_key", "password", "connection_string",
	}

	// reserved members are never sent: the node can only read the kind of response that it has asked for.
	reserved = names{"messages", "input", "stream", "stream_options", "background"}

	// groups are the node's objects of independent settings. Merging others could make them invalid.
	groups = names{"inference_config", "additional_model_request_fields", "output_config", "options", "reasoning", "text"}

	// shared are the other members that the node may send, at the top of a request or in a group.
	shared = names{
		"system", "tools", "tool_choice", "tool_config", "parallel_tool_calls", "temperature", "top_p", "top_k",
		"frequency_penalty", "presence_penalty", "seed", "random_seed", "stop", "stop_sequences", "verbosity",
		"prompt_cache_key", "reasoning_effort", "effort", "summary", "thinking", "think", "response_format", "format",
		"text_format", "store", "include", "truncate", "shift", "num_ctx",
	}
)
