package vendors

// usageForm returns the count of tokens as a service writes it.
type usageForm func(Usage) map[string]any

func basic(u Usage) map[string]any {
	return map[string]any{"prompt_tokens": u.Input, "completion_tokens": u.Output, "total_tokens": u.Input + u.Output}
}

// detailed is OpenAI's own count.
func detailed(u Usage) map[string]any {
	m := basic(u)
	m["prompt_tokens_details"] = map[string]any{"cached_tokens": u.Cached, "audio_tokens": 0}
	m["completion_tokens_details"] = map[string]any{"reasoning_tokens": u.Thoughts}
	return m
}

// hitAndMiss is DeepSeek's count.
func hitAndMiss(u Usage) map[string]any {
	m := basic(u)
	m["prompt_cache_hit_tokens"], m["prompt_cache_miss_tokens"] = u.Cached, u.Input-u.Cached
	m["completion_tokens_details"] = map[string]any{"reasoning_tokens": u.Thoughts}
	return m
}

// beside is xAI's count: thoughts are not part of the output.
func beside(u Usage) map[string]any {
	m := detailed(u)
	m["completion_tokens"] = u.Output - u.Thoughts
	return m
}

// cachedBeside is Mistral's count.
func cachedBeside(u Usage) map[string]any {
	m := basic(u)
	m["num_cached_tokens"] = u.Cached
	return m
}

// anthropicUsage has cached and written tokens on top of the input.
func anthropicUsage(u Usage) map[string]any {
	return map[string]any{
		"input_tokens": u.Input - u.Cached - u.Written, "cache_creation_input_tokens": u.Written, "cache_read_input_tokens": u.Cached,
		"output_tokens": u.Output, "output_tokens_details": map[string]any{"thinking_tokens": u.Thoughts},
	}
}

// bedrockUsage is like Anthropic's, without the thoughts.
func bedrockUsage(u Usage) map[string]any {
	return map[string]any{
		"inputTokens": u.Input - u.Cached - u.Written, "outputTokens": u.Output, "totalTokens": u.Input + u.Output,
		"cacheReadInputTokens": u.Cached, "cacheWriteInputTokens": u.Written,
	}
}

// ollamaUsage leaves out what is 0.
func ollamaUsage(u Usage) map[string]any {
	m := map[string]any{}
	if u.Input > 0 {
		m["prompt_eval_count"] = u.Input
	}
	if u.Output > 0 {
		m["eval_count"] = u.Output
	}
	return m
}

// reported returns what a client can learn from the count that the service writes.
func (s *Service) reported(u Usage) Usage {
	m := s.Usage(u)
	has := func(names ...string) bool {
		for _, name := range names {
			if _, ok := m[name]; ok {
				return true
			}
		}
		return false
	}
	if !has("prompt_tokens_details", "prompt_cache_hit_tokens", "num_cached_tokens", "cache_read_input_tokens", "cacheReadInputTokens") {
		u.Cached = 0
	}
	if !has("cache_creation_input_tokens", "cacheWriteInputTokens") {
		u.Written = 0
	}
	if !has("completion_tokens_details", "output_tokens_details") {
		u.Thoughts = 0
	}
	return u
}
