// Package toolcheck has the console's page with the check of a connected agent.
package toolcheck

import (
	"embed"
	"encoding/json"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/web/console/internal/objectform"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

//go:embed *.html
var templates embed.FS

// Group returns the page.
func Group() ui.Group {
	return ui.Group{Templates: templates, Routes: []ui.Route{{Pattern: "POST /tools/{id}/check", Serve: check}}}
}

// checkView is the view of tool-check.html.
type checkView struct {
	*client.ToolCheck
	ToolID string
	// Options are the labels that the recommended settings have in the tool's form.
	Options []string
}

func check(q *ui.Request) error {
	toolID := q.PathValue("id")
	report, err := q.API.CheckTool(q.Context(), toolID)
	if err != nil {
		return err
	}

	v := checkView{ToolCheck: report, ToolID: toolID}
	for _, setting := range report.Recommended {
		v.Options = append(v.Options, labelOf(setting))
	}
	return q.Show(ui.Page{Template: "tool-check.html", Title: "Check of " + toolID, View: v})
}

// labelOf returns the label of a member of an outside agent's config.
func labelOf(setting string) string {
	for _, field := range objectform.Tool(json.RawMessage(objectform.NewTool("a2a"))) {
		if field.Name == "config."+setting {
			return field.Label
		}
	}
	return "config." + setting
}
