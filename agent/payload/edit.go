package payload

import "encoding/json"

// WithEdit returns what a model reads of a call's outcome if an approver has replaced the call's input
// with edited; outcome itself if edited is empty. The model's own message stays as it was, because
// vendors sign it. The result is JSON, so that policy decodes the texts in it. A long input is left to
// the context builder: cutting it before policy could hide a match.
func WithEdit(edited json.RawMessage, outcome string) string {
	if len(edited) == 0 {
		return outcome
	}
	if !json.Valid([]byte(outcome)) {
		outcome = string(AppendString(nil, outcome))
	}
	return `{"note":"The approver changed the arguments of this call.","arguments":` + string(edited) + `,"outcome":` + outcome + "}"
}
