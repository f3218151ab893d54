package payload

import (
	"encoding/json"
	"strings"
)

// maxEditShown limits how much of an edited input a model is shown, in bytes.
const maxEditShown = 8 << 10

// WithEdit returns what a model reads of a call's outcome if an approver has replaced the call's input
// with edited; outcome itself if edited is empty. The model's own message stays as it was, because
// vendors sign it. The result is JSON, so that policy decodes the texts in it.
func WithEdit(edited json.RawMessage, outcome string) string {
	if len(edited) == 0 {
		return outcome
	}
	if len(edited) > maxEditShown {
		edited = AppendString(nil, strings.ToValidUTF8(string(edited[:maxEditShown]), "")+"…")
	}
	if !json.Valid([]byte(outcome)) {
		outcome = string(AppendString(nil, outcome))
	}
	return `{"note":"The approver changed the arguments of this call.","arguments":` + string(edited) + `,"outcome":` + outcome + "}"
}
