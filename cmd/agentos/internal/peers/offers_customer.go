package peers

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
)

// putForCustomer stores an offer to a customer, and prints how to call it.
func (f *offerFlags) putForCustomer(a *cli.App, cmd *cobra.Command, c *cli.Conn) error {
	ctx := cmd.Context()
	var file *cli.OutFile
	// An existing customer gets no key, so repeating the command leaves its file alone.
	_, err := c.BaseClient().GetTenant(ctx, f.offer.CustomerID)
	if fault.Is(err, fault.NotFound) {
		file, err = cli.OpenNewOut(f.keyOut)
	}
	if err != nil && !fault.Is(err, fault.InvalidRequest) { // the offer's error names the field
		return err
	}
	defer file.Discard()

	var access *client.CustomerAccess
	o, err := f.edit(a, cmd, c, func(c *client.Client, ctx context.Context, o client.NewOffer) (added *client.Offer, err error) {
		added, access, err = c.AddCustomerOffer(ctx, o)
		return added, err
	})
	if o == nil {
		return err
	}
	a.SayWarnings(c)
	shown, unsaved := file.PutSecret(access.Secret)
	if shown != access.Secret {
		access.Secret = ""
	}
	if access.KeyID == "" {
		a.Say("the customer keeps its keys; to add one: agentos keys create --tenant %s --role tenant_customer --principal NAME",
			cli.Escape(access.TenantID))
	}
	result := struct {
		Offer    *client.Offer          `json:"offer"`
		Customer *client.CustomerAccess `json:"customer"`
	}{o, access}
	limits := offerLimits(ctx, a, c, o)

	return errors.Join(err, unsaved, a.PrintResult(result, func(t *cli.Table) {
		offerRows(t, o)
		limitRows(t, limits)
		t.Row("key", cmp.Or(shown, "unchanged"))
		t.Row("openai url", access.OpenAIURL)
		t.Row("openai model", "agent/"+o.AgentID)
		t.Row("mcp url", access.MCPURL)
		t.Row("a2a url", access.A2AURL)
		if access.A2AWholeURL != "" {
			t.Row("a2a whole", access.A2AWholeURL+" (for the A2A clients of frameworks)")
		}
		if strings.HasPrefix(access.OpenAIURL, "https:") {
			t.Row("certificate", "also send keys/api-ca.crt (without one, keys/api.crt) for curl --cacert, unless you use a public CA")
		}
	}))
}

func offersStatementCommand(a *cli.App) *cobra.Command {
	o := statementOptions{peering: id.LocalPeerings}
	cmd := &cobra.Command{
		Use: "statement", Short: "Show what the tenant has bought in a month from others of this cluster",
		Long: `Show the monthly statement of a customer, or of a tenant that buys from another. The sums are provisional until the
seller's organisation signs them, on the second day after the month in UTC. The seller reads the same statement with
"agentos peerings statement TENANT".`,
		Example: "  agentos offers statement --month 2026-12 --export 2026-12", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(a, cmd, cli.RoleTenantAdmin) },
	}
	o.addFlags(cmd)
	return cmd
}
