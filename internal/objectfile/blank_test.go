package objectfile_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/objectfile"
)

// A limit that a template has left blank must not pass for null, which removes the limit.
func TestDecode_BlankLimit(t *testing.T) {
	for text, refused := range map[string]bool{
		"budget:":                                true,
		"budget: # none yet":                     true,
		"data: {max_cost_usd: }":                 true,
		"data:\n  input_usd_per_million:\n":      true,
		"data: {a: &unset , max_tokens: *unset}": true,
		"data: {redact: }":                       true,
		"data: {no_client_tools: }":              true,
		`data: {redact: ""}`:                     false,
		"budget: null":                           false,
		"data: {max_cost_usd: ~}":                false,
		"data: {max_cost_usd: 0}":                false,
		"data: {budget: , max_width: }":          false,
	} {
		var v struct {
			Budget *int            `json:"budget"`
			Data   json.RawMessage `json:"data"`
		}
		err := objectfile.Decode([]byte(text), "", &v)
		blank := err != nil && strings.Contains(err.Error(), "must not be blank")
		if (err != nil) != refused || blank != refused {
			t.Errorf("%q: got %v, want a refusal: %t", text, err, refused)
		}
	}
}
