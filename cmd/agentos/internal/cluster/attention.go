package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/client/attention"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// warningsTimeout keeps the status from waiting long for a cluster that is in trouble.
const warningsTimeout = 8 * time.Second

// Warnings returns the warnings of the console's overview that a client's key may see. adminAPI says that
// the client reaches the admin API.
func Warnings(ctx context.Context, c *client.Client, adminAPI bool) (texts []string) {
	ctx, cancel := context.WithTimeout(ctx, warningsTimeout)
	defer cancel()

	who, err := c.WhoAmI(ctx)
	if err != nil { // the status itself reports that
		return nil
	}

	may := func(scope string) bool { return slices.Contains(who.Auth.Scopes, scope) }
	for _, w := range attention.Read(ctx, attention.Reader{API: c, May: may, AdminAPI: adminAPI}).Warnings {
		texts = append(texts, w.Text)
	}
	return texts
}

// sayWarnings prints the Warnings that aren't among those already printed.
func sayWarnings(ctx context.Context, a *cli.App, c *cli.Conn, printed []string) {
	// The connection remembers its last response, so concurrent calls need their own.
	for _, text := range Warnings(ctx, c.Client.With(client.Call{}), c.UnreachableAdminURL() == "") {
		if !slices.Contains(printed, text) {
			a.Say("warning: %s", cli.Escape(text))
		}
	}
}
