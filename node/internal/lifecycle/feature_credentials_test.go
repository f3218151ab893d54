//go:build simulation

package lifecycle_test

import (
	"encoding/json"
	"fmt"

	"github.com/nexixai/agentos/api/client"
)

const guardedTool = "tool.guarded"

// A tool has a credential, which only its server gets.
var _ = register(feature{
	name:     "credentials",
	counters: []string{seen("toolkey", toolSink)},
	sealed:   []string{"toolkey"},
	setup: func(*draw) step {
		return newStep(func(w *world) {
			w.addTool(guardedTool, nil)
			for _, o := range w.orgs {
				config := fmt.Sprintf(`{"url":%q,"headers":{"Authorization":%q}}`, guardedURL(), mark("toolkey", o.index))
				_, err := o.admin.PutTool(w.ctx(), guardedTool, client.Tool{Kind: "http", Config: json.RawMessage(config)})
				w.must(err)
			}
		}, "%s has a credential", guardedTool)
	},
	directives: []directive{{2, func(*draw) string { return "/call " + guardedTool }}},
	flows: map[string]flowRule{"toolkey": func(_ *world, n []int, at sink) bool {
		return at.org.index == n[0] && at.name == guardedURL()
	}},
})

func guardedURL() string { return endpoint("/guarded", 200, 0) }
