package models

import (
	"maps"

	"github.com/nexixai/agentos/api/internal/reply"
	"github.com/nexixai/agentos/model/backend"
)

// hideCredentials removes the parts of a backend into which an operator may have written a key.
func hideCredentials(d *backend.Description) {
	d.URL = reply.MaskedURL(d.URL)

	d.Settings = maps.Clone(d.Settings)
	for name, settings := range d.Settings {
		settings.ExtraBody = nil
		d.Settings[name] = settings
	}
}
