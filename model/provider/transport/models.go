package transport

import (
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
)

// RefusePDFs returns an error if req has a PDF. It is for services whose format has no place for one.
// Routing leaves out the models that such a service has listed, but knows nothing of others.
func (c *Client) RefusePDFs(name string, req *model.ChatRequest) error {
	for i := range req.Messages {
		if slices.ContainsFunc(req.Messages[i].Files, func(f model.File) bool { return f.Input() == model.InputFile }) {
			id := c.o.Name + "/" + name
			return fault.New(fault.UnsupportedCapability, "The model %q takes no PDFs; leave them out or name another model.", id).
				With("missing", []string{"input:" + model.InputFile}).With("candidates", []string{id})
		}
	}
	return nil
}

// Overlay returns a server's list of models as the models of the backend name, with what is known about them otherwise: what known says
// wins, and models that the server doesn't list are added. The order is the server's.
func Overlay(name string, list, known []model.Info) []model.Info {
	merged := slices.Clone(list)
	for _, k := range known {
		i := slices.IndexFunc(merged, func(m model.Info) bool { return m.Named(k.Model) })
		if i < 0 {
			if len(k.Capabilities) == 0 {
				k.Capabilities = []string{model.OpChat}
			}
			merged = append(merged, k)
			continue
		}
		m := &merged[i]
		if len(k.Capabilities) > 0 {
			m.Capabilities = k.Capabilities
		}
		if len(k.Tiers) > 0 {
			m.Tiers = k.Tiers
		}
		if k.MaxOutputTokens > 0 {
			m.MaxOutputTokens = k.MaxOutputTokens
		}
		if k.ContextWindowTokens > 0 {
			m.ContextWindowTokens = k.ContextWindowTokens
		}
	}
	for i := range merged {
		merged[i].Backend, merged[i].ID = name, name+"/"+merged[i].Model
	}
	return merged
}
