package vendors

// plainModel tells nothing but the name.
func plainModel(m Model) map[string]any {
	return map[string]any{"id": m.ID, "object": "model", "created": 1_700_000_000, "owned_by": "somebody"}
}

func withMember(m Model, name string, value any) map[string]any {
	item := plainModel(m)
	item[name] = value
	return item
}

func mistralModel(m Model) map[string]any {
	item := withMember(m, "max_context_length", m.Context)
	item["capabilities"] = map[string]any{"completion_chat": !m.Embeds, "function_calling": !m.Embeds, "vision": !m.Blind}
	return item
}

func groqModel(m Model) map[string]any {
	item := withMember(m, "context_window", m.Context)
	item["max_completion_tokens"], item["active"] = m.Output, true
	return item
}

func openrouterModel(m Model) map[string]any {
	item := withMember(m, "context_length", m.Context)
	item["pricing"] = map[string]any{"prompt": "0.000003", "completion": "0.000015"}
	item["top_provider"] = map[string]any{"context_length": m.Context, "max_completion_tokens": m.Output}
	item["supported_parameters"] = []string{"tools", "max_tokens"}
	item["architecture"] = map[string]any{"input_modalities": modalities(m, "text", "image")}
	return item
}

// modalities returns what a model takes.
func modalities(m Model, text, image string) []string {
	if m.Blind {
		return []string{text}
	}
	return []string{text, image}
}

func vllmModel(m Model) map[string]any { return withMember(m, "max_model_len", m.Context) }

// llamaModel tells the context of the training, not that of the server.
func llamaModel(m Model) map[string]any {
	return withMember(m, "meta", map[string]any{"n_ctx_train": 32_768, "n_vocab": 151_936})
}

func claudeModel(m Model) map[string]any {
	return map[string]any{
		"type": "model", "id": m.ID, "display_name": m.ID, "created_at": "2026-01-01T00:00:00Z", "max_input_tokens": m.Context, "max_tokens": m.Output,
		"capabilities": map[string]any{"image_input": map[string]any{"supported": !m.Blind}, "pdf_input": map[string]any{"supported": true}},
	}
}

func foundationModel(m Model) map[string]any {
	return map[string]any{
		"modelId": m.ID, "providerName": "somebody", "inputModalities": modalities(m, "TEXT", "IMAGE"), "outputModalities": []string{"TEXT"}, "inferenceTypesSupported": []string{"ON_DEMAND"},
		"responseStreamingSupported": true, "modelLifecycle": map[string]any{"status": "ACTIVE"},
	}
}
