package docs_test

import (
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent"
	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/facts"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/peer/ledger"
	"github.com/nexixai/agentos/peer/pairing"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/trust"
)

// vectors are the published test vectors of federation. They are released, and never regenerated.
type vectors struct {
	Origin, Executor struct {
		receipt.Signer
		Fingerprint, Thumbprint string
	}
	Invitation struct {
		Text, Key string
		Join      pairing.JoinRequest
	}
	Token struct {
		ValidAt time.Time `json:"valid_at"`
		Text    string
	}
	Offer struct{ Data, Digest string }
	Run   struct {
		Salt           []byte `json:"receipt_salt"`
		Journal        []string
		Inputs         []hashedVector
		Output, Events hashedVector
	}
	Ledger struct {
		Name  ledger.Name
		ID    string
		Pages []struct {
			Page     receipt.Page
			HeadHash receipt.Hash `json:"head_hash"`
		}
	}
}

type hashedVector struct {
	Sent, Data, SHA256 string
	Files              []string
}

func wantSame[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

// TestVectors checks the test vectors against the code that nodes run.
func TestVectors(t *testing.T) {
	t.Parallel()
	var v vectors
	raw, err := os.ReadFile("api/federation/vectors.json")
	wantSame(t, "error", err, nil)
	wantSame(t, "error", json.Unmarshal(raw, &v), nil)
	t.Run("pairing", v.pairing)
	t.Run("run", v.run)
	t.Run("ledger", v.ledger)
}

func (v *vectors) pairing(t *testing.T) {
	invitation, err := trust.ParseInvitation(v.Invitation.Text)
	wantSame(t, "error", err, nil)
	wantSame(t, "invitation", invitation.Encode(), v.Invitation.Text)
	wantSame(t, "key", hex.EncodeToString(invitation.Key()), v.Invitation.Key)
	j := v.Invitation.Join
	wantSame(t, "proof", trust.Prove(invitation.Key(), trust.Terms{
		PeeringID: j.PeeringID, InviterCA: invitation.CA, InviterCluster: invitation.ClusterID, Nonce: j.Nonce,
		Accepter: trust.Party{
			Organization: j.Organization, TrustDomain: j.TrustDomain, ClusterID: j.ClusterID, CA: j.Fingerprint, Addresses: j.Addresses,
		},
	}), j.Proof)

	leaf, err := x509.ParseCertificate(v.Origin.Certificate)
	wantSame(t, "error", err, nil)
	wantSame(t, "thumbprint", trust.Thumbprint(leaf), v.Origin.Thumbprint)
	_, err = trust.VerifyForward(v.Token.Text, leaf, j.ClusterID, v.Token.ValidAt)
	wantSame(t, "the token's error", err, nil)

	var details agent.Details
	wantSame(t, "error", json.Unmarshal([]byte(v.Offer.Data), &details), nil)
	wantSame(t, "digest", details.Digest(), v.Offer.Digest)
}

func (v *vectors) run(t *testing.T) {
	hashes := func(label string, data []byte, want hashedVector) {
		wantSame(t, label, string(data), want.Data)
		wantSame(t, "hash of "+label, outbound.SaltedHash(v.Run.Salt, label, data), want.SHA256)
	}
	for _, want := range v.Run.Inputs {
		var input run.Input
		wantSame(t, "error", json.Unmarshal([]byte(want.Sent), &input), nil)
		data, _ := outbound.HashedInput(input, want.Files)
		hashes(outbound.InputLabel, data, want)
	}
	var progress run.Progress
	var started payload.RunStarted
	var lines, output []byte
	for _, text := range v.Run.Journal {
		e, err := event.Scan([]byte(text))
		wantSame(t, "error", err, nil)
		at, _ := time.Parse(time.RFC3339, string(e.Time))
		wantSame(t, "error", progress.Next(event.Type(e.Type), e.Payload, at), nil)
		wantSame(t, "error", json.Unmarshal(e.Payload, &started), nil) // only run.started has terms
		lines, output = facts.AppendHashedEvent(lines, &e), facts.HashedOutput(&e)
	}
	hashes(outbound.EventsLabel, lines, v.Run.Events)
	hashes(outbound.OutputLabel, output, v.Run.Output)

	want := v.Ledger.Pages[0].Page.Lines[0]
	line, err := receipt.DecodeLine(want)
	wantSame(t, "error", err, nil)
	line.StartedAt, line.CompletedAt = time.UnixMilli(progress.StartedMS), time.UnixMilli(progress.CompletedMS)
	line.InputTokens, line.OutputTokens, line.Terms = progress.InputTokens, progress.OutputTokens, receipt.TermsOf(started.Terms)
	line.Amount = receipt.Nanos(started.Terms.Charge(line.InputTokens, line.OutputTokens, true))
	wantSame(t, "line", line.Encode(), want)
	wantSame(t, "the line's hashes", [3]string{line.Input.String(), line.Output.String(), line.Events.String()},
		[3]string{v.Run.Inputs[0].SHA256, v.Run.Output.SHA256, v.Run.Events.SHA256})
}

func (v *vectors) ledger(t *testing.T) {
	wantSame(t, "ledger", v.Ledger.Name.LedgerID(), v.Ledger.ID)
	certificates := &receipt.Certificates{Signers: []receipt.Signer{v.Origin.Signer, v.Executor.Signer}}
	tally, last := receipt.Tally{}, &receipt.Contents{}
	for _, p := range v.Ledger.Pages {
		_, err := p.Page.VerifyBoth(certificates, []string{v.Origin.Fingerprint}, []string{v.Executor.Fingerprint})
		wantSame(t, "the signatures' error", err, nil)
		wantSame(t, "hash of the head", p.Page.Hash(), p.HeadHash)
		last, err = p.Page.Open()
		wantSame(t, "the page's error", err, nil)
		for i, line := range last.Lines {
			state, _ := p.Page.Countersignature.State(i)
			tally.Add(line.Group(state), line.Total())
		}
	}
	wantSame(t, "prev", last.Prev, v.Ledger.Pages[0].HeadHash)
	last.Statement.Rows = tally.Rows(last.Statement.Month)
	wantSame(t, "statement", last.Statement.Encode(), v.Ledger.Pages[1].Page.Lines[0])
}
