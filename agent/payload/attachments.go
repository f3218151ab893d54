package payload

import (
	"cmp"

	"github.com/nexixai/agentos/model"
)

// Attachments is what the outcome of a call to an MCP server has beside its output or error.
type Attachments struct {
	// SessionLost is set if the call was made in a new session, because the run's former one is gone.
	SessionLost bool `json:"session_lost,omitempty"`
	// Images are files with the images that the output describes. They last until the run ends, at most.
	Images []model.File `json:"images,omitempty"`
}

// ImagesForModel returns the images as files of a tool message.
func (a *Attachments) ImagesForModel() (files []model.File) {
	for _, f := range a.Images {
		f.FromTool = true
		files = append(files, f)
	}
	return files
}

// withNote returns what a model reads of an outcome in JSON. The result is JSON too, so that policy
// decodes the texts in it.
func (a *Attachments) withNote(outcome string) string {
	if !a.SessionLost {
		return outcome
	}
	return `{"note":"The session with this tool's server was lost, and this call was made in a new session. ` +
		`What earlier calls had set up in the old one is gone.","outcome":` + cmp.Or(outcome, "null") + "}"
}
