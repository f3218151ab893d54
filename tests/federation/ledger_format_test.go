package federation_test

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math/bits"
	"slices"
	"time"
)

// The formats of a ledger as the appendix describes them, without the product's code. Signed texts
// have their members in this order.

type ledgerLine struct {
	RunID          string    `json:"run_id"`
	Attempt        int       `json:"attempt"`
	OriginTenant   string    `json:"origin_tenant"`
	ExecutorTenant string    `json:"executor_tenant"`
	AgentID        string    `json:"agent_id"`
	Status         string    `json:"status"`
	StartedAt      time.Time `json:"started_at"`
	CompletedAt    time.Time `json:"completed_at"`
	InputTokens    int64     `json:"input_tokens"`
	OutputTokens   int64     `json:"output_tokens"`
	Amount         int64     `json:"amount,string"`
	Input          string    `json:"input_sha256"`
	Output         string    `json:"output_sha256"`
	Events         string    `json:"events_sha256"`
}

type ledgerParty struct {
	Organization string `json:"organization"`
	TrustDomain  string `json:"trust_domain"`
	ClusterID    string `json:"cluster_id"`
}

type ledgerParties struct {
	Ledger   string      `json:"ledger"`
	Origin   ledgerParty `json:"origin"`
	Executor ledgerParty `json:"executor"`
}

type ledgerHead struct {
	ledgerParties
	Number int64     `json:"number"`
	Kind   string    `json:"kind"`
	Time   time.Time `json:"time"`
	Prev   string    `json:"prev,omitempty"`
	Count  int       `json:"count"`
	Root   string    `json:"root"`
}

type ledgerTotal struct {
	Runs         int64 `json:"runs"`
	InputTokens  int64 `json:"input_tokens"`
	OutputTokens int64 `json:"output_tokens"`
	Amount       int64 `json:"amount,string"`
}

func (t *ledgerTotal) add(other ledgerTotal) {
	t.Runs += other.Runs
	t.InputTokens += other.InputTokens
	t.OutputTokens += other.OutputTokens
	t.Amount += other.Amount
}

type ledgerPage struct {
	Head      string   `json:"head"`
	Lines     []string `json:"lines"`
	Sums      string   `json:"sums"`
	Signature struct {
		Signer string `json:"signer"`
		Value  []byte `json:"value"`
	} `json:"signature"`
	Countersignature *countersignature `json:"countersignature,omitempty"`

	number int64
}

type countersignature struct {
	Disputes []struct{ Reason string }
}

type ledgerSigner struct {
	Certificate []byte `json:"certificate"`
	CA          []byte `json:"ca"`
}

type ledgerStatement struct {
	Ledger   string
	LastPage int64 `json:"last_page"`
	Rows     []struct {
		State        string
		OriginTenant string `json:"origin_tenant"`
		ledgerTotal
	}
}

// total adds up the rows with a state.
func (s *ledgerStatement) total(state string) (sum ledgerTotal) {
	for _, row := range s.Rows {
		if row.State == state {
			sum.add(row.ledgerTotal)
		}
	}
	return sum
}

type syncRequest struct {
	Ledger struct {
		PeeringID  string `json:"peering_id"`
		Origin     string `json:"origin_cluster_id"`
		Executor   string `json:"executor_cluster_id"`
		Generation int
	}
	After             int
	Stopped           string
	Countersignatures []struct {
		Number           int64
		Countersignature countersignature
	}
}

func (q *syncRequest) ledgerID() string {
	l := q.Ledger
	return "ldg_" + hexHash(fmt.Appendf(nil, "%s/%s/%s/%d", l.PeeringID, l.Origin, l.Executor, l.Generation))[:24]
}

type syncResponse struct {
	Head          int            `json:"head"`
	Countersigned int            `json:"countersigned"`
	Pages         []*ledgerPage  `json:"pages"`
	Signers       []ledgerSigner `json:"signers"`
	Stopped       bool           `json:"stopped,omitempty"`
}

func thisMonth() string { return time.Now().UTC().Format("2006-01") }

func hexHash(parts ...[]byte) string {
	sum := sha256.Sum256(slices.Concat(parts...))
	return hex.EncodeToString(sum[:])
}

func compactJSON(v any) string {
	text, _ := json.Marshal(v) // the types above always encode
	return string(text)
}

// unsignedPage returns the page that follows prev, which may be nil.
func unsignedPage(parties ledgerParties, prev *ledgerPage, lines []ledgerLine) *ledgerPage {
	head := ledgerHead{ledgerParties: parties, Number: 1, Kind: "lines", Time: time.Now().UTC(), Count: len(lines)}
	if prev != nil {
		head.Number, head.Prev = prev.number+1, hexHash([]byte(prev.Head))
	}
	p := &ledgerPage{number: head.Number}
	sums := struct {
		Salt []byte `json:"salt"`
		ledgerTotal
	}{Salt: make([]byte, 32)}
	for _, line := range lines {
		p.Lines = append(p.Lines, compactJSON(line))
		sums.add(ledgerTotal{1, line.InputTokens, line.OutputTokens, line.Amount})
	}
	p.Sums = compactJSON(sums)
	head.Root = hex.EncodeToString(merkleRoot(append(slices.Clone(p.Lines), p.Sums)))
	p.Head = compactJSON(head)
	return p
}

// merkleRoot returns the tree hash of RFC 6962.
func merkleRoot(leaves []string) []byte {
	text := append([]byte{0}, leaves[0]...)
	if len(leaves) > 1 {
		split := 1 << (bits.Len(uint(len(leaves)-1)) - 1)
		text = slices.Concat([]byte{1}, merkleRoot(leaves[:split]), merkleRoot(leaves[split:]))
	}
	sum := sha256.Sum256(text)
	return sum[:]
}
