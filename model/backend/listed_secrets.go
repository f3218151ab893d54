package backend

import (
	"fmt"

	"github.com/nexixai/agentos/internal/secret"
	"github.com/nexixai/agentos/storage"
)

// Secrets lists the keys, the headers and the secret URLs of the stored backends. A key from a file or a
// command counts as exposed, because the cluster can't know when that key was replaced.
func (c *Commands) Secrets(r storage.Reader, exposes secret.Exposure) (listed []secret.Listed, err error) {
	err = c.table.Each(r, "", func(v *Record) {
		add := func(kind string, isExposed bool, replace string) {
			listed = append(listed, secret.Listed{Kind: kind, ID: v.Name, Exposed: isExposed, Replace: replace})
		}

		if v.Key != nil {
			add("backend_key", exposes(v.Key), fmt.Sprintf("agentos models put %s --key-file FILE", v.Name))
		}
		if v.Headers != nil {
			add("backend_headers", exposes(v.Headers), fmt.Sprintf("agentos models put %s --header-file FILE", v.Name))
		}
		if v.SealedURL != nil {
			add("backend_url", exposes(v.SealedURL), fmt.Sprintf("agentos models put %s --url URL", v.Name))
		}
		if v.KeyFile != "" || v.KeyCommand != "" {
			add("backend_key_source", true, "replace the key in its file, or behind its command, on each node")
		}
	})
	return listed, err
}
