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

func invite(q *ui.Request) error {
	if err := q.Need("platform:admin"); err != nil {
		return err
	}
	p := &ui.FormPage{
		Title: "Invite a partner", Button: "Create an invitation", Parent: "Partners", ParentPath: ui.Path("partners"),
		Intro: "One organisation can accept the invitation, within a day. Pairing shares nothing until you make an offer.",
		Fields: form.Fields{{
			Name: "url", Label: "URL of your ingress",
			Hint: "Only if partners can’t reach your nodes directly.", Advanced: true,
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
		Title: "Accept an invitation", Button: "Pair", Parent: "Partners", ParentPath: ui.Path("partners"),
		Intro: "Pairing shares nothing until you make or accept an offer.",
		Fields: form.Fields{
			{Name: "invitation", Label: "Invitation", Kind: form.Secret, Required: true},
			{
				Name: "expect_fingerprint", Label: "Their fingerprint", Required: true,
				Hint: "Get it from the partner itself, over another channel such as a call.",
			},
			{Name: "url", Label: "URL of their ingress", Placeholder: "as in the invitation", Advanced: true},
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
			return fault.Invalid("expect_fingerprint", "You must enter the partner’s fingerprint.")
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
