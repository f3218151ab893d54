package partners

import (
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/web/console/internal/form"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// pairing is the value of both forms. The field "token" is the session's.
type pairing struct {
	Invitation  string `json:"invitation,omitempty"`
	Fingerprint string `json:"expect_fingerprint"`
	URL         string `json:"url"`
}

// listPath returns the address of a list of peers that the operator's key may read.
func listPath(q *ui.Request) string {
	if q.May("peers:read") {
		return ui.Path("partners")
	}
	return ui.Path("peerings")
}

func invite(q *ui.Request) error {
	if err := q.Need("platform:admin"); err != nil {
		return err
	}
	p := &ui.FormPage{
		Title: "Invite a peer", Button: "Create an invitation", Parent: "Peers", ParentPath: listPath(q),
		Intro: "The invitation is valid for one day, and can be accepted only once. " +
			"The peer can’t run your agents until you make a grant or an offer.",
		Fields: form.Fields{{
			Name: "url", Label: "URL of your ingress (reverse proxy)",
			Hint: "Enter a URL only if peers reach your nodes through a reverse proxy instead of directly.", Advanced: true,
		}},
	}
	return ui.Form(q, p, pairing{}, func(v pairing) error {
		invitation, err := q.API.InvitePeerAt(q.Context(), "", 0, v.URL)
		if err != nil {
			return err
		}
		return q.Show(ui.Page{Template: "invitation.html", Title: "Invitation", View: invitation})
	})
}

// accept accepts an invitation, or the request of an introduced organisation.
func accept(q *ui.Request) error {
	if err := q.Need("platform:admin"); err != nil {
		return err
	}
	p := &ui.FormPage{
		Title: "Accept an invitation", Button: "Pair", Parent: "Peers", ParentPath: listPath(q),
		Intro: "Pairing connects the two clusters. No runs pass between them until one side makes a grant or an offer.",
		Fields: form.Fields{
			{Name: "invitation", Label: "Invitation", Kind: form.Secret, Required: true},
			{
				Name: "expect_fingerprint", Label: "The peer’s fingerprint", Required: true,
				Hint: "The fingerprint identifies the peer’s certificate authority. " +
					"Ask the peer for it separately from the invitation, for example by phone.",
			},
			{
				Name: "url", Label: "URL of the peer’s ingress (reverse proxy)", Advanced: true,
				Hint: "Leave this field empty to connect to the address in the invitation.",
			},
		},
	}
	requester := q.Query("request")
	if requester != "" {
		p.Title, p.Fields = "Pair with "+requester, p.Fields[1:]
	}
	return ui.Form(q, p, pairing{}, func(v pairing) (err error) {
		var peering *client.Peering
		// Mail programs wrap long lines.
		token, fingerprint := strings.Join(strings.Fields(v.Invitation), ""), strings.Join(strings.Fields(v.Fingerprint), "")
		switch {
		case fingerprint == "":
			return fault.Invalid("expect_fingerprint", "You must enter the peer’s fingerprint.")
		case requester != "":
			acceptance := client.RequestAcceptance{ExpectFingerprint: fingerprint, URL: v.URL}
			peering, err = q.API.AcceptPeeringRequest(q.Context(), requester, acceptance)
		case token == "":
			return fault.Invalid("invitation", "You must enter the invitation.")
		default:
			peering, err = q.API.AcceptPeerAt(q.Context(), token, fingerprint, v.URL)
		}
		if err != nil {
			return err
		}
		return q.Open(Path(peering.Organization),
			"Paired. Ask "+peering.Organization+" to check that it sees your fingerprint: "+peering.Fingerprints.Ours)
	})
}
