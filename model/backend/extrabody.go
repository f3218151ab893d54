package backend

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model/internal/extrabody"
)

// maxExtraBodies limits the bytes of all extra bodies of a backend, which are stored in one record.
const maxExtraBodies = 128 << 10

// checkExtraBodies checks the extra bodies, and replaces them with the form that is stored.
func (r *Record) checkExtraBodies() (err error) {
	r.Models = maps.Clone(r.Models) // they are the request's

	total := 0
	for _, name := range slices.Sorted(maps.Keys(r.Models)) {
		s := r.Models[name]
		s.ExtraBody, err = extrabody.Check(fmt.Sprintf("backend.model_settings.%.128s.extra_body", name), s.ExtraBody)
		if err != nil {
			return err
		}

		r.Models[name] = s
		total += len(s.ExtraBody)
	}

	if total > maxExtraBodies {
		return fault.Invalid("backend.model_settings", "The extra_body of all models must total at most %d bytes.", maxExtraBodies)
	}
	return nil
}

// extraBodies returns the extra bodies by model.
func (r *Record) extraBodies() map[string]json.RawMessage {
	bodies := make(map[string]json.RawMessage)
	for name, s := range r.Models {
		if len(s.ExtraBody) > 0 {
			bodies[name] = s.ExtraBody
		}
	}
	return bodies
}

// extraBodyWarnings returns the warnings for a put of r.
func (r *Record) extraBodyWarnings() (warnings []string) {
	bodies := r.extraBodies()
	for _, name := range slices.Sorted(maps.Keys(bodies)) {
		warnings = append(warnings, extrabody.Warnings(name, bodies[name])...)
	}
	return warnings
}
