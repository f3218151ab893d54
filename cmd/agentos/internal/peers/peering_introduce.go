package peers

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
)

func peeringIntroduceCommand(a *cli.App) *cobra.Command {
	var me, others, withdraw bool
	var change client.ConsentChange
	cmd := peeringCall(a, &cobra.Command{
		Use:   "introduce PEERING (--me | --others) [--withdraw]",
		Short: "Allow introductions through a partner, or to it",
		Long: `With --me, the partner gets this organisation's card and may pass it on to its own partners, who can
then request a peering. The card has your names, fingerprint and addresses, and the titles of offers that were added
with --listed. With --others, the partner gets the cards of your other partners, if they have allowed it with --me.`,
		Example: "  agentos peerings introduce acme --me\n  agentos peerings introduce globex --others\n" +
			"  agentos peerings introduce acme --me --withdraw",
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("me") {
				change.Me = new(me && !withdraw)
			}
			if cmd.Flags().Changed("others") {
				change.Others = new(others && !withdraw)
			}
			if change.Me == nil && change.Others == nil {
				return cli.UsageError("%s requires --me, --others or both", cmd.CommandPath())
			}
			return nil
		},
	}, func(c *client.Client, ctx context.Context, name string) (*client.Peering, error) {
		return c.Introduce(ctx, name, change)
	})
	cmd.Flags().BoolVar(&me, "me", false, "let the partner introduce this organisation to its partners")
	cmd.Flags().BoolVar(&others, "others", false, "introduce your other partners to this partner")
	cmd.Flags().BoolVar(&withdraw, "withdraw", false, "withdraw the consent that --me or --others names")
	return cmd
}

func peeringRequestCommand(a *cli.App) *cobra.Command {
	var r client.NewPeeringRequest
	var ttl time.Duration
	cmd := &cobra.Command{
		Use:   "request ORGANISATION --via PARTNER",
		Short: "Request a peering from an introduced organisation",
		Long: `Request a peering from an organisation that "peers list" shows as seen. The partner that introduces it
delivers an invitation that only the owner of the card can use. That partner could have invented the card, so get the
fingerprint from the organisation itself, and tell it yours: it needs that to accept. "peerings delete" withdraws the
request.`,
		Example: "  agentos peerings request initech --via acme --expect-fingerprint 3f9a…",
		Args:    cli.ExactArgs(1, "one organisation"),
		PreRunE: func(cmd *cobra.Command, _ []string) error {
			if r.Via == "" {
				return cli.UsageError("%s requires --via: specify the peer that introduces you to the organisation (see agentos "+
					"peers list)",
					cmd.CommandPath())
			}
			if ttl < time.Second || ttl > 7*24*time.Hour {
				return cli.UsageError("invalid --ttl %v: must be between 1s and 168h", ttl)
			}
			return nil
		},
		RunE: a.Connected(cli.RolePlatformAdmin, func(cmd *cobra.Command, c *cli.Conn, args []string) error {
			r.Organization, r.TTLSeconds = args[0], int64(ttl/time.Second)
			p, err := c.RequestPeering(cmd.Context(), r)
			if err != nil {
				return hintAtIntroduction(err)
			}
			if i := p.Introduction; i != nil && !i.Verified {
				a.Say("the fingerprint is not verified yet: confirm %s directly with %s; if it differs: agentos peerings delete "+
					"%s --yes-really",
					cli.Escape(i.Fingerprint), cli.Escape(i.Organization), cli.ShellQuote(p.ID))
			}
			a.Say("send %s your fingerprint %s directly, not through %s; the request appears in their list of peerings",
				cli.Escape(r.Organization), cli.Escape(p.Fingerprints.Ours), cli.Escape(r.Via))
			return showPeering(cmd.Context(), a, c, p)
		}),
	}
	cmd.Flags().StringVar(&r.Via, "via", "", "the partner that introduces the organisation")
	cmd.Flags().StringVar(&r.ExpectFingerprint, "expect-fingerprint", "", "ask only if this is the fingerprint on its card")
	cmd.Flags().StringVar(&r.URL, "url", "", "URL of the ingress in front of this cluster's web listeners")
	cmd.Flags().Var(cli.SecondsFlag(&ttl, 7*24*time.Hour), "ttl", "how long the request is valid, at most 168h")
	addFormerNameFlag(cmd, &r.AllowFormerName)
	return cmd
}

// acceptRequest is "peerings accept --request".
func acceptRequest(a *cli.App, cmd *cobra.Command, organization string, r client.RequestAcceptance) error {
	if r.ExpectFingerprint == "" {
		return cli.UsageError("--request requires --expect-fingerprint to rule out a forged peering request; ask %s "+
			"directly for its CA fingerprint", cli.Escape(organization))
	}
	return a.WithConn(cli.RolePlatformAdmin, func(c *cli.Conn) error {
		p, err := c.AcceptPeeringRequest(cmd.Context(), organization, r)
		if err != nil {
			return hintAtIntroduction(err)
		}
		a.Say("next, share an agent: agentos offers put AGENT --to %s/TENANT; agentos offers list shows the peer's offers",
			cli.Escape(p.Organization))
		return showPeering(cmd.Context(), a, c, p)
	})
}

// hintAtIntroduction replaces the usual hints, which are about the caller's key and node, where the cause is elsewhere.
func hintAtIntroduction(err error) error {
	f, ok := errors.AsType[*fault.Error](err)
	switch {
	case !ok:
	case f.Code == fault.Forbidden && f.Details["scope"] == nil:
		return cli.Fail(cli.ExitForbidden, err, "no peering was created; contact the other organisation directly")
	case f.Details["service"] == "federation":
		return cli.Fail(cli.ExitUnreachable, err, "to find the cause, run agentos peers check INTRODUCER")
	}
	return err
}

func peeringDeclineCommand(a *cli.App) *cobra.Command {
	var via string
	cmd := a.ActionCommand(&cobra.Command{
		Use:   "decline ORGANISATION",
		Short: "Decline an organisation's request for a peering",
		Long: `Decline an organisation's request for a peering. It isn't notified, and can't repeat the request
until that has expired.`,
		Example: "  agentos peerings decline globex",
	}, cli.RolePlatformAdmin, "one organisation", "declined", func(c *client.Client, ctx context.Context, name string) error {
		return c.DeclinePeeringRequest(ctx, name, via)
	})
	cmd.Flags().StringVar(&via, "via", "", "decline only the request that this partner has delivered")
	return cmd
}

// printRequests prints the open requests below the list of peerings. It leaves their fingerprints out:
// one that is copied from here proves nothing.
func printRequests(a *cli.App, requests []client.PeeringRequest) {
	if len(requests) == 0 {
		return
	}
	fmt.Fprintln(a.Out)
	t := a.NewTable("request from", "via", "trust domain", "expires")
	for _, r := range requests {
		t.Row(r.Organization, r.Via, r.TrustDomain, r.ExpiresAt)
	}
	_ = t.Flush() // the table above has reported a broken output
	name := cli.ShellQuote(requests[0].Organization)
	a.Say("get the fingerprint directly from %[1]s, then: agentos peerings accept --request %[1]s --expect-fingerprint "+
		"FINGERPRINT; or: agentos peerings decline %[1]s", name)
}

// peeringPartner returns the other organisation of a peering, or the one that its invitation is bound to.
func peeringPartner(p *client.Peering) string {
	if p.Organization == "" && p.Introduction != nil {
		return p.Introduction.Organization
	}
	return p.Organization
}

// introductionRows prints how a peering came about, and the consent to introductions.
func introductionRows(t *cli.Table, p *client.Peering) {
	if i := p.Introduction; i != nil {
		t.Row("introduced by", i.Via)
		if p.Fingerprints.Theirs == "" {
			t.Row("expected fingerprint", i.Fingerprint)
		}
	}
	if p.Introduce.Me && p.State != "revoked" {
		t.Row("introductions", "they may introduce us to their peers")
	}
	if p.Introduce.Others && p.State != "revoked" {
		t.Row("introductions", "we introduce our other peers to them")
	}
}

// cardSummary says who introduces an organisation, and what it offers.
func cardSummary(c *client.Card) string {
	text := "by " + strings.Join(c.IntroducedBy, ", ")
	if c.Conflict {
		text = fmt.Sprintf("conflict: fingerprint %.16s…; %s", c.Fingerprint, text)
	}
	if len(c.Offers) > 0 {
		text += "; offers " + strings.Join(c.Offers, ", ")
	}
	return text
}

// cardFacts returns what is known about an introduced organisation.
func cardFacts(p *client.KnownPeer) []fact {
	list := []fact{
		{"stack", p.StackID},
		{"organisation", p.Organization},
		{"trust domain", p.TrustDomain},
		{"cluster", p.ClusterID},
		{"source", p.Source},
		{"state", p.State},
		{"introduced by", set(p.Card.IntroducedBy)},
		{"fingerprint", p.Card.Fingerprint + " (not verified)"},
		{"addresses", set(p.Card.Addresses)},
		{"offers", set(p.Card.Offers)},
		{"card expires", cli.Cell(p.Card.ExpiresAt)},
	}
	if p.Card.Conflict {
		list = append(list, fact{"conflict", p.Reason})
	}
	return list
}
