package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/textfile"
)

// peeringCall completes a command that makes one call for a peering, and prints the result.
func peeringCall(a *cli.App, cmd *cobra.Command, call func(*client.Client, context.Context, string) (*client.Peering, error)) *cobra.Command {
	printer := func(ctx context.Context, c *cli.Conn, p *client.Peering) error { return showPeering(ctx, a, c, p) }
	peerings := cli.Resource[client.Peering]{
		Argument: "one organisation or peering id", WriteRole: cli.RolePlatformAdmin, Printer: printer,
	}
	return peerings.Change(a, cmd, call)
}

// showPeering prints a peering, which is c's last response.
func showPeering(ctx context.Context, a *cli.App, c *cli.Conn, p *client.Peering) error {
	return a.PrintResponse(c, func(t *cli.Table) {
		var offers []client.Offer
		if len(p.Exports) > 0 {
			var err error
			if offers, err = peeringOffers(ctx, c, p); err != nil {
				a.Say("warning: failed to read offers, so the peer may see less than is shown here: %s", a.DescribeError(err))
			}
		}
		peeringRows(t, p, offers)
	})
}

func peeringCommand(a *cli.App) *cobra.Command {
	requests := []client.PeeringRequest{}
	var detached []client.Peering
	list := cli.Listing[client.Peering]{
		Members: map[string]any{"requests": &requests},

		Role: cli.RolePlatformAdmin, Plural: "peerings", From: (*client.Client).Peerings,
		Heads:  []string{"peering", "state", "organisation", "trust domain", "grants to them", "grants to us", "created", "invitation expires"},
		Layout: cli.Layout{Optional: []string{"trust domain", "created", "invitation expires"}},
		Row: func(t *cli.Table, v client.Peering) {
			t.Row(v.ID, peeringState(&v), peeringPartner(&v), v.TrustDomain, len(v.Exports), len(v.Imports),
				v.CreatedAt, v.InvitationExpiresAt)
			if v.Detached != "" {
				detached = append(detached, v)
			}
		},
		Footer: func() {
			printRequests(a, requests)
			for i := range detached {
				a.Say("%s: %s", cli.Escape(detached[i].Organization), cli.Escape(detached[i].Detached))
			}
		},
	}
	return cli.Group(
		&cobra.Command{
			Use:   "peerings",
			Short: "Pair this cluster with another organisation's",
			Long: `Pair this cluster with another organisation's. One side invites, the other accepts; from then on each trusts the other's
CA. The other organisation may do nothing here until you grant it rights with "agentos offers" or "agentos grants".

PEERING is the other organisation's name, or the peering's id.`,
			Example: "  agentos peerings create\n  agentos peerings accept --token-file invitation --expect-fingerprint 3f9a…\n  agentos peerings list",
		},
		peeringInviteCommand(a), peeringAcceptCommand(a), peeringExportsCommand(a), peeringAddressesCommand(a), peeringTrustCommand(a), peeringRevokeCommand(a),
		peeringStatementCommand(a), peeringAdjustCommand(a),
		peeringIntroduceCommand(a), peeringRequestCommand(a), peeringDeclineCommand(a),
		list.Command(a, &cobra.Command{Use: "list", Short: "List peerings, open invitations and requests", Example: "  agentos peerings list"}),
		peeringReattachCommand(a),
		peeringCall(a, &cobra.Command{
			Use: "get PEERING", Short: "Show one peering: fingerprints, and each side's grants", Example: "  agentos peerings get globex",
		}, (*client.Client).GetPeering),
		peeringCall(a, &cobra.Command{
			Use: "suspend PEERING", Short: "Suspend a peering: nothing is sent either way until it is resumed", Example: "  agentos peerings suspend globex",
		}, (*client.Client).SuspendPeering),
		peeringCall(a, &cobra.Command{
			Use: "resume PEERING", Short: "Resume a suspended peering", Example: "  agentos peerings resume globex",
		}, (*client.Client).ResumePeering),
	)
}

func peeringInviteCommand(a *cli.App) *cobra.Command {
	var ttl time.Duration
	var out string
	var wish client.NewPeering
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Create an invitation for another organisation",
		Long: `Create an invitation that lets one other cluster pair with this one. It contains the addresses of this cluster's federation
listeners and the fingerprint of its CA. It is shown once: treat it like a password, and send the fingerprint over another channel.`,
		Example: "  agentos peerings create\n  agentos peerings create --ttl 1h --out invitation\n" +
			"  agentos peerings create --url https://agents.acme.example --out invitation",
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			file, err := cli.OpenNewOut(out)
			if err != nil {
				return err
			}
			defer file.Discard()
			return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
				wish.TTLSeconds = int64(ttl / time.Second)
				inv, err := c.CreateInvitation(cmd.Context(), wish)
				if err != nil {
					return err
				}
				text, unwritten := file.PutSecret(inv.Token)
				if text != inv.Token {
					if err := c.Omit("token"); err != nil {
						return err
					}
				}
				err = errors.Join(unwritten, a.PrintResponse(c, func(t *cli.Table) {
					t.Row("invitation", text)
					t.Row("peering", inv.Peering.ID)
					t.Row("expires", inv.ExpiresAt)
					t.Row("our fingerprint", inv.Peering.Fingerprints.Ours)
				}))
				fmt.Fprintf(a.Err,
					"agentos: the other organisation runs:\n  agentos peerings accept --token-file FILE --expect-fingerprint %s\n",
					inv.Peering.Fingerprints.Ours)
				a.Say("then share an agent with it: agentos offers put AGENT --to ORGANISATION/TENANT")
				return err
			})
		},
	}
	cmd.Flags().Var(cli.SecondsFlag(&ttl, 24*time.Hour), "ttl", "how long it is valid, at most 720h")
	cmd.Flags().StringVar(&wish.PeeringID, "id", "", "id of the peering, on both sides; generated when left out")
	cmd.Flags().StringVar(&wish.URL, "url", "", "URL of the ingress in front of this cluster's web listeners (--federation-web-listen)")
	cmd.Flags().StringVar(&out, "out", "", "write the invitation to this new file (mode 0600) instead of printing it")
	addFormerNameFlag(cmd, &wish.AllowFormerName)
	return cmd
}

// addFormerNameFlag adds the confirmation that every way of pairing takes.
func addFormerNameFlag(cmd *cobra.Command, confirmed *bool) {
	cmd.Flags().BoolVar(confirmed, "yes-really", false,
		"allow an organisation with a former peer's name but another CA, which can then read that peer's private memory")
}

func peeringAcceptCommand(a *cli.App) *cobra.Command {
	var file, fingerprint, url, request, ownURL string
	var allowFormerName bool
	cmd := &cobra.Command{
		Use:   "accept [INVITATION]",
		Short: "Accept another organisation's invitation or request",
		Long: `Accept another organisation's invitation, given as an argument, by --token-file, or on standard input for "-". The
called node connects to the inviter's federation listener and verifies the fingerprint in the invitation. Both
fingerprints are shown: compare them with the other side over another channel, or let --expect-fingerprint do it first.

--request accepts a request that "peerings list" shows, and needs --expect-fingerprint. If its sender can't be reached, this
cluster invites it in turn, through the introducer.`,
		Example: "  agentos peerings accept --token-file invitation\n  agentos peerings accept - --expect-fingerprint 3f9a… < invitation\n" +
			"  agentos peerings accept --request globex --expect-fingerprint 3f9a…",
		Args: cli.MaxArgs(1, "one invitation"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case request != "" && (file != "" || len(args) > 0):
				return cli.UsageError("%s takes an invitation or --request, not both", cmd.CommandPath())
			case request != "":
				return acceptRequest(a, cmd, request, client.RequestAcceptance{
					ExpectFingerprint: fingerprint, URL: url, OwnURL: ownURL, AllowFormerName: allowFormerName,
				})
			case ownURL != "":
				return cli.UsageError("--own-url requires --request")
			}
			token, err := readInvitation(a, cmd, file, args)
			if err != nil {
				return err
			}
			return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
				p, err := c.AcceptInvitation(cmd.Context(), client.NewPeering{
					Token: token, ExpectFingerprint: fingerprint, URL: url, AllowFormerName: allowFormerName,
				})
				if remedy := printPath(a, err); remedy != "" {
					return cli.WithHint(err, remedy+". The invitation stays valid until it expires")
				}
				if f, ok := errors.AsType[*fault.Error](err); ok && f.Code == fault.Forbidden && f.Details["scope"] == nil {
					return cli.Fail(cli.ExitForbidden, err,
						"compare the fingerprints over a separate channel; if that doesn't help, ask the sender for a new invitation")
				}
				if f, ok := errors.AsType[*fault.Error](err); ok && f.Details["service"] == "federation" {
					return cli.Fail(cli.ExitUnreachable, err,
						"ask the other organisation to make its federation listeners reachable from this node, then retry; the "+
							"invitation stays valid until it expires")
				}
				if err != nil {
					return err
				}
				if fingerprint == "" {
					a.Say("the fingerprint is not verified yet: confirm %s with the other organisation; if it differs: agentos "+
						"peerings delete %s --yes-really", p.Fingerprints.Theirs, p.ID)
				}
				a.Say("next, share an agent: agentos offers put AGENT --to %s/TENANT; agentos offers list shows the peer's offers",
					cli.Escape(p.Organization))
				return showPeering(cmd.Context(), a, c, p)
			})
		},
	}
	cmd.Flags().StringVar(&request, "request", "", "accept the request of this organisation, instead of an invitation")
	cmd.Flags().StringVar(&ownURL, "own-url", "", "with --request: URL of this cluster's ingress, for a sender that can't be reached")
	cmd.Flags().StringVar(&file, "token-file", "", "file that holds the invitation; - for standard input")
	cmd.Flags().StringVar(&url, "url", "", "URL of the inviter's ingress, to use instead of the addresses in the invitation")
	cmd.Flags().StringVar(&fingerprint, "expect-fingerprint", "", "accept only if this is the fingerprint of the inviter's CA; colons and case are ignored")
	addFormerNameFlag(cmd, &allowFormerName)
	return cmd
}

// readInvitation reads the text of an invitation from the argument or the file.
func readInvitation(a *cli.App, cmd *cobra.Command, file string, args []string) (string, error) {
	if (len(args) == 1) == (file != "") {
		return "", cli.UsageError("%s requires an invitation, as an argument or with --token-file", cmd.CommandPath())
	}
	var text string
	if len(args) == 1 {
		info, err := os.Stat(args[0])
		if err == nil && info.Mode().IsRegular() && args[0] != "-" {
			return "", cli.UsageError("%s is a file, not an invitation; pass it with --token-file", cli.ShellQuote(args[0]))
		}
		if text, err = a.ReadText(args[0]); err != nil {
			return "", err
		}
	} else {
		raw, err := a.ReadRequestFile(file)
		if err != nil {
			return "", fmt.Errorf("invitation: %w", err)
		}
		text = string(raw)
	}
	if text = textfile.Trim([]byte(text)); text == "" {
		return "", cli.UsageError("%s: the invitation is empty", cmd.CommandPath())
	}
	return text, nil
}

// peeringRows prints one peering. offers are ours to that partner.
func peeringRows(t *cli.Table, p *client.Peering, offers []client.Offer) {
	t.Row("peering", p.ID)
	t.Row("state", peeringState(p))
	t.Row("organisation", peeringPartner(p))
	t.Row("trust domain", p.TrustDomain)
	t.Row("cluster", p.ClusterID)
	if p.Detached != "" {
		t.Row("problem", p.Detached)
	}
	t.Row("their fingerprint", p.Fingerprints.Theirs)
	if p.OurCARetired {
		t.Row("our fingerprint", p.Fingerprints.Ours+" (retired, but the peer still accepts it; see agentos cluster status)")
	} else {
		t.Row("our fingerprint", p.Fingerprints.Ours)
	}
	t.Row("their addresses", p.Addresses)
	t.Row("created", p.CreatedAt)
	introductionRows(t, p)
	if p.InvitationExpiresAt != nil {
		t.Row("invitation expires", p.InvitationExpiresAt)
	}
	if p.State == "revoked" {
		t.Row("their access", "none: the peering is revoked")
		t.Row("our access", "none")
		return
	}
	grantRows(t, "their access", "their %[1]s acts as our %[2]s: ", p.Exports, func(g *client.Grant) string {
		return exportExposure(g, offers)
	})
	budgetRows(t, p.Budgets)
	grantRows(t, "our access", "our %[2]s acts as their %[1]s: ", p.Imports, importExposure)
}

// peeringState returns the state of a peering: "expired" if its invitation can't be accepted any more, and
// "detached" if the two sides don't accept each other's cluster.
func peeringState(p *client.Peering) string {
	if p.State == "invited" && p.InvitationExpiresAt != nil && time.Now().After(*p.InvitationExpiresAt) {
		return "expired"
	}
	if p.Detached != "" {
		return "detached"
	}
	return p.State
}

// grantRows prints grants. as is a format for the tenant of theirs and the tenant of ours, in this order: in an import, ours is the
// one that acts.
func grantRows(t *cli.Table, who, as string, grants []client.Grant, exposure func(*client.Grant) string) {
	if len(grants) == 0 {
		t.Row(who, "none")
	}
	for i := range grants {
		t.Row(who, fmt.Sprintf(as, grants[i].TenantID, grants[i].LocalTenantID)+grantTerms(&grants[i]))
		t.Row(strings.Replace(who, "access", "visibility", 1), exposure(&grants[i]))
	}
}

// grantTerms describes in one line what a grant allows, and within which limits.
func grantTerms(g *client.Grant) string {
	parts := []string{strings.Join(g.Scopes, ",")}
	if len(g.Scopes) == 0 {
		parts[0] = "nothing"
	}
	if g.Agents != nil {
		parts = append(parts, "agents="+cmp.Or(strings.Join(g.Agents, ","), "(none)"))
	}
	return strings.Join(append(parts, grantLimits(g)...), " ")
}

// grantLimits returns a grant's limits, named like the flags that set them.
func grantLimits(g *client.Grant) (parts []string) {
	if g.Quotas != nil && g.Quotas.MaxConcurrentRuns != nil {
		parts = append(parts, fmt.Sprintf("max-runs=%d", *g.Quotas.MaxConcurrentRuns))
	}
	parts = append(parts, budgetTerms(g.Quotas)...)
	if g.DeleteOnRequest {
		parts = append(parts, "delete-on-request")
	}
	if g.MaxDataClassification != "" {
		parts = append(parts, "max-class="+g.MaxDataClassification)
	}
	return parts
}

func peeringRevokeCommand(a *cli.App) *cobra.Command {
	var sure bool
	cmd := a.ActionCommand(&cobra.Command{
		Use:   "delete PEERING --yes-really",
		Short: "Permanently end a peering, or withdraw an invitation",
		Long: `Permanently end a peering: its open connections are closed within 5 s at every node, and nothing is sent
either way any more. The record stays, and so do the peer's runs and private memory: the command names the tenants that
hold them. To work with that organisation again, both sides revoke the old peering and pair again.

Both sides first sign a closing statement of their runs, which takes up to 10 s. That needs an active peering and a peer
that responds; otherwise the sums stay provisional. Let open runs end first: their lines can't be signed afterwards.`,
		Example: "  agentos peerings delete globex --yes-really",
		PreRunE: func(_ *cobra.Command, args []string) error {
			if !sure {
				return cli.UsageError("deleting the peering %s can't be undone; add --yes-really to confirm, or suspend it instead",
					args[0])
			}
			return nil
		},
	}, cli.RolePlatformAdmin, "one organisation or peering id", "revoked", (*client.Client).RevokePeering)
	cmd.PostRun = func(cmd *cobra.Command, args []string) { // the revocation holds, whatever happens here
		_ = a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
			_, err := c.GetPeering(cmd.Context(), args[0]) // its warning names the tenants that keep the peer's data
			if err == nil {
				a.SayWarnings(c)
			}
			return reportClosing(cmd.Context(), a, c, args[0])
		})
	}
	cmd.Flags().BoolVar(&sure, "yes-really", false, "confirm")
	return cmd
}

// pathStep is one step of the path to an inviter, from details.steps of an error.
type pathStep struct {
	Step    string `json:"step"`
	Status  string `json:"status"`
	Address string `json:"address"`
	Remedy  string `json:"remedy"`
}

// printPath prints the steps of the path that an error lists, and returns the remedy for the last
// one that failed, or "".
func printPath(a *cli.App, err error) (remedy string) {
	f, ok := errors.AsType[*fault.Error](err)
	if !ok {
		return ""
	}
	var steps []pathStep
	if raw, err := json.Marshal(f.Details["steps"]); err != nil || json.Unmarshal(raw, &steps) != nil || len(steps) == 0 {
		return ""
	}
	a.Say("connection check from this node to the inviter:")
	for _, s := range steps {
		fmt.Fprintf(a.Err, "  %-10s  %-6s  %s\n", cli.Escape(s.Step), cli.Escape(s.Status), cli.Escape(s.Address))
		remedy = cmp.Or(cli.Escape(s.Remedy), remedy)
	}
	return remedy
}
