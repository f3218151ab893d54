package main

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
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/textfile"
)

// peeringCall completes a command that makes one call for a peering, and prints the result.
func (a *app) peeringCall(cmd *cobra.Command, call func(*client.Client, context.Context, string) (*client.Peering, error)) *cobra.Command {
	printer := func(ctx context.Context, c *conn, p *client.Peering) error { return a.showPeering(ctx, c, p) }
	peerings := resource[client.Peering]{id: "one organisation or peering id", write: rolePlatformAdmin, printer: printer}
	return peerings.change(a, cmd, call)
}

// showPeering prints a peering, which is c's last response.
func (a *app) showPeering(ctx context.Context, c *conn, p *client.Peering) error {
	return a.print(c, func(t *table) {
		var offers []client.Offer
		if len(p.Exports) > 0 {
			var err error
			if offers, err = peeringOffers(ctx, c, p); err != nil {
				a.say("warning: offers may withhold more than is shown; they can't be read: %s", a.describe(err))
			}
		}
		peeringRows(t, p, offers)
	})
}

func (a *app) peeringCommand() *cobra.Command {
	requests := []client.PeeringRequest{}
	var detached []client.Peering
	list := listing[client.Peering]{
		optional: map[string]any{"requests": &requests},

		role: rolePlatformAdmin, plural: "peerings", from: (*client.Client).Peerings,
		heads:  []string{"peering", "state", "organisation", "trust domain", "exports", "imports", "made", "invitation expires"},
		narrow: narrow{leave: []string{"trust domain", "made", "invitation expires"}},
		row: func(t *table, v client.Peering) {
			t.row(v.ID, peeringState(&v), peeringPartner(&v), v.TrustDomain, len(v.Exports), len(v.Imports),
				v.CreatedAt, v.InvitationExpiresAt)
			if v.Detached != "" {
				detached = append(detached, v)
			}
		},
		end: func() {
			a.printRequests(requests)
			for i := range detached {
				a.say("%s: %s", plain(detached[i].Organization), plain(detached[i].Detached))
			}
		},
	}
	return group(
		&cobra.Command{
			Use: "peering", Short: "Pair this cluster with another organisation's",
			Long: `Pair this cluster with another organisation's. One side invites, the other accepts; from then on each trusts the other's
CA. The other organisation may do nothing here until you grant it rights with "peering exports".

PEERING is the other organisation's name, or the peering's id.`,
			Example: "  agentos peering invite\n  agentos peering accept --token-file invitation --expect-fingerprint 3f9a…\n  agentos peering exports globex --add --tenant tnt_demo",
		},
		a.peeringInviteCommand(), a.peeringAcceptCommand(), a.peeringExportsCommand(), a.peeringAddressesCommand(), a.peeringTrustCommand(), a.peeringRevokeCommand(),
		a.peeringStatementCommand(), a.peeringAdjustCommand(),
		a.peeringIntroduceCommand(), a.peeringRequestCommand(), a.peeringDeclineCommand(),
		list.command(a, &cobra.Command{Use: "list", Short: "List peerings, open invitations and requests", Example: "  agentos peering list"}),
		a.peeringReattachCommand(),
		a.peeringCall(&cobra.Command{
			Use: "show PEERING", Short: "Show one peering: fingerprints, and each side's grants", Example: "  agentos peering show globex",
		}, (*client.Client).GetPeering),
		a.peeringCall(&cobra.Command{
			Use: "suspend PEERING", Short: "Suspend a peering: nothing is sent either way until it is resumed", Example: "  agentos peering suspend globex",
		}, (*client.Client).SuspendPeering),
		a.peeringCall(&cobra.Command{
			Use: "resume PEERING", Short: "Resume a suspended peering", Example: "  agentos peering resume globex",
		}, (*client.Client).ResumePeering),
	)
}

func (a *app) peeringInviteCommand() *cobra.Command {
	var ttl time.Duration
	var out, peeringID, url string
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Create an invitation for another organisation",
		Long: `Create an invitation that lets one other cluster pair with this one. It contains the addresses of this cluster's federation
listeners and the fingerprint of its CA. It is shown once: treat it like a password, and send the fingerprint over another channel.`,
		Example: "  agentos peering invite\n  agentos peering invite --ttl 1h --out invitation\n" +
			"  agentos peering invite --url https://agents.acme.example --out invitation",
		Args: none,
		RunE: func(cmd *cobra.Command, _ []string) error {
			file, err := openNewOut(out)
			if err != nil {
				return err
			}
			defer file.discard()
			return a.with(rolePlatformAdmin, func(c *conn) error {
				inv, err := c.InvitePeerAt(cmd.Context(), peeringID, ttl, url)
				if err != nil {
					return err
				}
				text, unwritten := file.put(inv.Token)
				if text != inv.Token {
					if err := c.omit("token"); err != nil {
						return err
					}
				}
				err = errors.Join(unwritten, a.print(c, func(t *table) {
					t.row("invitation", text)
					t.row("peering", inv.Peering.ID)
					t.row("expires", inv.ExpiresAt)
					t.row("our fingerprint", inv.Peering.Fingerprints.Ours)
				}))
				fmt.Fprintf(a.err, "agentos: the other organisation runs:\n  agentos peering accept --token-file FILE --expect-fingerprint %s\n", inv.Peering.Fingerprints.Ours)
				a.say("then share an agent with it: agentos offers add AGENT --to ORGANISATION/TENANT")
				return err
			})
		},
	}
	cmd.Flags().Var(newSecondsFlag(&ttl, 24*time.Hour), "ttl", "how long it is valid, at most 720h")
	cmd.Flags().StringVar(&peeringID, "id", "", "id of the peering, on both sides; generated when left out")
	cmd.Flags().StringVar(&url, "url", "", "URL of the ingress in front of this cluster's web listeners (--federation-web-listen)")
	cmd.Flags().StringVar(&out, "out", "", "write the invitation to this new file (mode 0600) instead of printing it")
	return cmd
}

func (a *app) peeringAcceptCommand() *cobra.Command {
	var file, fingerprint, url, request, ownURL string
	cmd := &cobra.Command{
		Use:   "accept [INVITATION]",
		Short: "Accept another organisation's invitation or request",
		Long: `Accept another organisation's invitation, given as an argument, by --token-file, or on standard input for "-". The
called node connects to the inviter's federation listener and verifies the fingerprint in the invitation. Both
fingerprints are shown: compare them with the other side over another channel, or let --expect-fingerprint do it first.

--request accepts a request that "peering list" shows, and needs --expect-fingerprint. If its sender can't be reached, this
cluster invites it in turn, through the introducer.`,
		Example: "  agentos peering accept --token-file invitation\n  agentos peering accept - --expect-fingerprint 3f9a… < invitation\n" +
			"  agentos peering accept --request globex --expect-fingerprint 3f9a…",
		Args: atMost(1, "one invitation"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case request != "" && (file != "" || len(args) > 0):
				return usage("%s takes an invitation or --request, not both", cmd.CommandPath())
			case request != "":
				return a.acceptRequest(cmd, request, client.RequestAcceptance{ExpectFingerprint: fingerprint, URL: url, OwnURL: ownURL})
			case ownURL != "":
				return usage("--own-url goes with --request")
			}
			token, err := a.invitation(cmd, file, args)
			if err != nil {
				return err
			}
			return a.with(rolePlatformAdmin, func(c *conn) error {
				p, err := c.AcceptPeerAt(cmd.Context(), token, fingerprint, url)
				if remedy := a.printPath(err); remedy != "" {
					return withHint(err, remedy+". The invitation stays valid until it expires")
				}
				if f, ok := errors.AsType[*fault.Error](err); ok && f.Code == fault.Forbidden && f.Details["scope"] == nil {
					return failure(exitForbidden, err, "request a new invitation from its sender, and compare the fingerprints by another way")
				}
				if f, ok := errors.AsType[*fault.Error](err); ok && f.Details["service"] == "federation" {
					return failure(exitUnreachable, err,
						"nothing is paired yet, and the invitation stays good until it expires: the other organisation has to make its federation listeners reachable from this node; then accept it again")
				}
				if err != nil {
					return err
				}
				if fingerprint == "" {
					a.say("the fingerprint is not verified yet: compare %s with the other organisation's own; if it differs: agentos peering revoke %s --yes-really", p.Fingerprints.Theirs, p.ID)
				}
				a.say("next, share an agent: agentos offers add AGENT --to %s/TENANT; agentos offers list shows what it shares", plain(p.Organization))
				return a.showPeering(cmd.Context(), c, p)
			})
		},
	}
	cmd.Flags().StringVar(&request, "request", "", "accept the request of this organisation, instead of an invitation")
	cmd.Flags().StringVar(&ownURL, "own-url", "", "with --request: URL of this cluster's ingress, for a sender that can't be reached")
	cmd.Flags().StringVar(&file, "token-file", "", "file that holds the invitation; - for standard input")
	cmd.Flags().StringVar(&url, "url", "", "URL of the inviter's ingress, to use instead of the addresses in the invitation")
	cmd.Flags().StringVar(&fingerprint, "expect-fingerprint", "", "accept only if this is the fingerprint of the inviter's CA; colons and case are ignored")
	return cmd
}

// invitation reads the text of an invitation from the argument or the file.
func (a *app) invitation(cmd *cobra.Command, file string, args []string) (string, error) {
	if (len(args) == 1) == (file != "") {
		return "", usage("%s needs an invitation: as an argument, or by --token-file", cmd.CommandPath())
	}
	var text string
	if len(args) == 1 {
		info, err := os.Stat(args[0])
		if err == nil && info.Mode().IsRegular() && args[0] != "-" {
			return "", usage("%s is a file, not an invitation; give it with --token-file", quoted(args[0]))
		}
		if text, err = a.readText(args[0]); err != nil {
			return "", err
		}
	} else {
		raw, err := a.readBounded(file)
		if err != nil {
			return "", fmt.Errorf("invitation: %w", err)
		}
		text = string(raw)
	}
	if text = textfile.Trim([]byte(text)); text == "" {
		return "", usage("%s: the invitation is empty", cmd.CommandPath())
	}
	return text, nil
}

// peeringRows prints one peering. offers are ours to that partner.
func peeringRows(t *table, p *client.Peering, offers []client.Offer) {
	t.row("peering", p.ID)
	t.row("state", peeringState(p))
	t.row("organisation", peeringPartner(p))
	t.row("trust domain", p.TrustDomain)
	t.row("cluster", p.ClusterID)
	if p.Detached != "" {
		t.row("problem", p.Detached)
	}
	t.row("their fingerprint", p.Fingerprints.Theirs)
	t.row("our fingerprint", p.Fingerprints.Ours)
	t.row("their listeners", p.Addresses)
	t.row("made", p.CreatedAt)
	introductionRows(t, p)
	if p.InvitationExpiresAt != nil {
		t.row("invitation expires", p.InvitationExpiresAt)
	}
	if p.State == "revoked" {
		t.row("they may", "nothing: the peering is revoked")
		t.row("we may", "nothing")
		return
	}
	grantRows(t, "they may", "their %[1]s acts as our %[2]s: ", p.Exports, func(g *client.Grant) string {
		return exportExposure(g, offers)
	})
	budgetRows(t, p.Budgets)
	grantRows(t, "we may", "our %[2]s acts as their %[1]s: ", p.Imports, importExposure)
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
func grantRows(t *table, who, as string, grants []client.Grant, exposure func(*client.Grant) string) {
	if len(grants) == 0 {
		t.row(who, "nothing")
	}
	for i := range grants {
		t.row(who, fmt.Sprintf(as, grants[i].TenantID, grants[i].LocalTenantID)+grantTerms(&grants[i]))
		t.row(strings.Replace(who, "may", "see", 1), exposure(&grants[i]))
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
	if g.Quotas != nil && g.Quotas.MaxConcurrentRuns != nil {
		parts = append(parts, fmt.Sprintf("max-runs=%d", *g.Quotas.MaxConcurrentRuns))
	}
	parts = append(parts, budgetTerms(g.Quotas)...)
	if g.MaxDataClassification != "" {
		parts = append(parts, "max-class="+g.MaxDataClassification)
	}
	return strings.Join(parts, " ")
}

func (a *app) peeringRevokeCommand() *cobra.Command {
	var sure bool
	cmd := a.effect(&cobra.Command{
		Use:   "revoke PEERING --yes-really",
		Short: "Permanently end a peering, or withdraw an invitation",
		Long: `Permanently end a peering: its open connections are closed within 5 s at every node, and nothing is sent
either way any more. The record stays. To work with that organisation again, both sides revoke the old peering and pair
again.

Both sides first sign a closing statement of their runs, which takes up to 10 s. That needs an active peering and a partner
that responds; otherwise the sums stay provisional. Let open runs end first: their lines can't be signed afterwards.`,
		Example: "  agentos peering revoke globex --yes-really",
		PreRunE: func(_ *cobra.Command, args []string) error {
			if !sure {
				return usage("revoking %s can't be undone; add --yes-really if you mean it, or suspend it instead", args[0])
			}
			return nil
		},
	}, rolePlatformAdmin, "one organisation or peering id", "revoked", (*client.Client).RevokePeering)
	cmd.PostRun = func(cmd *cobra.Command, args []string) { // the revocation holds, whatever happens here
		_ = a.with(rolePlatformAdmin, func(c *conn) error { return a.reportClosing(cmd.Context(), c, args[0]) })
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
func (a *app) printPath(err error) (remedy string) {
	f, ok := errors.AsType[*fault.Error](err)
	if !ok {
		return ""
	}
	var steps []pathStep
	if raw, err := json.Marshal(f.Details["steps"]); err != nil || json.Unmarshal(raw, &steps) != nil || len(steps) == 0 {
		return ""
	}
	a.say("the path from the node to the inviter:")
	for _, s := range steps {
		fmt.Fprintf(a.err, "  %-10s  %-6s  %s\n", plain(s.Step), plain(s.Status), plain(s.Address))
		remedy = cmp.Or(plain(s.Remedy), remedy)
	}
	return remedy
}
