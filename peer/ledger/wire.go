package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/receipt"
)

// SyncPath is where the executor's federation listener serves its ledgers.
const SyncPath = "/v1/federation/ledger:sync"

const (
	// MaxRequest limits the body of a SyncRequest, and maxResponse that of the response.
	MaxRequest  = 2 << 20
	maxResponse = 6 << 20
	// maxPages limits the pages of a response, and the countersignatures of a request. A response
	// gets no further page once it has enoughBytes of lines.
	maxPages    = 16
	enoughBytes = 1 << 20
	// maxValues limits the JSON values of a response, which take far more memory than their text.
	maxValues = 200_000
)

// The reasons for which a ledger stops.
const (
	stopGap       = "gap"
	stopFork      = "fork"
	stopStatement = "unexpected_statement"
	stopStrays    = "stray_lines"
)

// SyncRequest asks the executor for the pages after the origin's last one.
type SyncRequest struct {
	Ledger Name `json:"ledger"`
	// After is the origin's last page, or 0, and HeadHash the hash of its head.
	After             int64            `json:"after"`
	HeadHash          receipt.Hash     `json:"head_hash,omitzero"`
	Countersignatures []Countersigned  `json:"countersignatures,omitempty"`
	Signers           []receipt.Signer `json:"signers,omitempty"`
	// Statement asks for the statement of a month.
	Statement *StatementRequest `json:"statement,omitempty"`
	// Adjustments are the origin's proposals.
	Adjustments []receipt.Adjustment `json:"adjustments,omitempty"`
	// Close is sent the other way, by an executor that is about to revoke the peering. It asks the
	// origin to have the closing statement signed before it responds.
	Close bool `json:"close,omitempty"`
	// Stopped is the reason for which the origin has stopped the ledger.
	Stopped string `json:"stopped,omitempty"`
	// Returned are countersigned pages of a ledger that a restore has closed. They take the place of
	// Countersignatures. Authorities are those of receipt.Certificates for them.
	Returned    []*receipt.Page `json:"returned,omitempty"`
	Authorities [][]byte        `json:"authorities,omitempty"`
}

// Countersigned is the origin's answer to one page. It returns the executor's signature, so that
// both sides store the same two.
type Countersigned struct {
	Number           int64                     `json:"number"`
	Signature        *receipt.Signature        `json:"signature"`
	Countersignature *receipt.Countersignature `json:"countersignature"`
}

// StatementRequest has what only the origin knows of a month.
type StatementRequest struct {
	Month   receipt.Month `json:"month"`
	Missing []receipt.Row `json:"missing"`
	// Closing asks for the statement before it is due, because the peering ends.
	Closing bool `json:"closing,omitempty"`
}

// SyncResponse is the executor's response.
type SyncResponse struct {
	// Head is the executor's last page, and Countersigned the last one whose countersignature it has.
	Head          int64 `json:"head"`
	Countersigned int64 `json:"countersigned"`
	// Pages follow the request's After. If the executor has another page there, that one comes first.
	Pages   []*receipt.Page  `json:"pages"`
	Signers []receipt.Signer `json:"signers"`
	Stopped bool             `json:"stopped,omitempty"`
	// Authorities come with the pages of a ledger that a restore has closed.
	Authorities [][]byte `json:"authorities,omitempty"`
}

// Validate returns an error that names the field if q is malformed or beyond its limits.
func (q *SyncRequest) Validate() error {
	incomplete := func(c Countersigned) bool { return c.Signature == nil || c.Countersignature == nil }
	switch n := q.Ledger; {
	case !id.Valid(n.PeeringID) || !id.Valid(n.OriginClusterID) || !id.Valid(n.ExecutorClusterID):
		return fault.Invalid("ledger",
			"The field \"ledger\" must contain a valid peering id, origin cluster id and executor cluster id.")
	case q.After < 0:
		return fault.Invalid("after", "The ledger page number in the field \"after\" must not be negative.")
	case len(q.Countersignatures) > maxPages:
		return fault.Invalid("countersignatures", "A ledger sync request must contain at most %d countersignatures.", maxPages)
	case slices.ContainsFunc(q.Countersignatures, incomplete):
		return fault.Invalid("countersignatures", "Each countersigned ledger page must have the signatures of both organisations.")
	case len(q.Returned) > maxPages || slices.Contains(q.Returned, nil):
		return fault.Invalid("returned", "The field \"returned\" must be a list of at most %d ledger pages.", maxPages)
	case len(q.Authorities) > receipt.MaxAuthorities:
		return fault.Invalid("authorities", "A ledger sync request must contain at most %d CA certificates.", receipt.MaxAuthorities)
	case len(q.Adjustments) > maxProposals:
		return fault.Invalid("adjustments", "A ledger sync request must contain at most %d adjustments.", maxProposals)
	case len(q.Signers) > 2*maxPages:
		return fault.Invalid("signers", "A ledger sync request must contain at most %d signers.", 2*maxPages)
	case q.Stopped != "" && !id.Valid(q.Stopped), q.Stopped == closedRestored, q.Stopped == closedRevoked:
		return fault.Invalid("stopped",
			"Invalid ledger sync request: the field \"stopped\" must be a valid reason code, such as \"gap\" or \"fork\".")
	case q.Statement != nil && !q.Statement.Month.Valid():
		return fault.Invalid("statement.month", "statement.month must be a valid month.")
	case q.Statement != nil && !q.Statement.valid():
		return fault.Invalid("statement.missing", "The field \"statement.missing\" must contain at most %d valid rows.", receipt.MaxRows+1)
	}
	return nil
}

func (q *StatementRequest) valid() bool {
	invalid := func(r receipt.Row) bool { return !r.Valid() || r.State != receipt.Missing || r.Month > q.Month }
	return q.Month.Valid() && len(q.Missing) <= receipt.MaxRows+1 && !slices.ContainsFunc(q.Missing, invalid)
}

// DecodeResponse decodes a SyncResponse and checks its bounds, but not its pages.
func DecodeResponse(body []byte) (*SyncResponse, error) {
	if len(body) > maxResponse || bytes.Count(body, []byte{','}) > maxValues {
		return nil, errors.New("the peer's ledger response is too large")
	}
	var a SyncResponse
	switch err := strictjson.Decode(body, &a); {
	case err != nil:
		return nil, fmt.Errorf("the peer's ledger response is malformed: %s", fault.Describe(err))
	case a.Pages == nil || slices.Contains(a.Pages, nil):
		return nil, errors.New("the peer's ledger response is malformed: pages must be a list of pages")
	case len(a.Pages) > maxPages:
		return nil, fmt.Errorf("the peer's ledger response exceeds the limit of %d pages", maxPages)
	case len(a.Signers) > 2*maxPages:
		return nil, fmt.Errorf("the peer's ledger response exceeds the limit of %d signers", 2*maxPages)
	case a.Countersigned < 0 || a.Countersigned > a.Head:
		return nil, errors.New("countersigned in the peer's ledger response must be between 0 and head")
	}
	return &a, nil
}
