package openai

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"time"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/provider/transport"
)

// propsPatience is how long to wait for the properties of all models. The list is of use without them.
const propsPatience = 3 * time.Second

// markToolless marks the models of a llama.cpp server whose chat templates have no tools. The server
// drops the tools of a call to such a model without an error. If it says nothing, a model has tools.
func (p *Provider) markToolless(ctx context.Context, described modelList, list []model.Info) {
	if p.dialect.Load().owner != llamaCppOwner {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, propsPatience)
	defer cancel()

	for i := range list {
		m := &list[i]
		path := propsPath(described, m.Model)
		if path == "" || !slices.Contains(m.Capabilities, model.OpChat) {
			continue
		}

		var props struct {
			Template struct {
				Tools *bool `json:"supports_tools"`
			} `json:"chat_template_caps"`
		}
		err := p.client.JSON(ctx, transport.Request{Path: path, Unversioned: true, Patience: propsPatience}, &props)
		if err == nil && props.Template.Tools != nil && !*props.Template.Tools {
			m.UnsupportedInputs = append(m.UnsupportedInputs, model.InputTools)
		}
	}
}

// propsPath returns where the server has the properties of a model, or "". A server in router mode
// lists a status for each model, and knows the properties only of those that are loaded.
func propsPath(described modelList, name string) string {
	listedAs := described[slices.IndexFunc(described, func(m listed) bool { return m.ID == name })]

	var status struct {
		Value string `json:"value"`
	}
	_ = json.Unmarshal(listedAs.Status, &status) // most servers list none

	switch {
	case status.Value == "loaded" || status.Value == "sleeping":
		return "/props?autoload=false&model=" + url.QueryEscape(name)
	case status.Value == "" && len(described) == 1:
		return "/props"
	}
	return ""
}
