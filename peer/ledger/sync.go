package ledger

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/carrier"
	"github.com/nexixai/agentos/peer/link"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/storage"
)

// syncTimeout limits one call to the executor.
const syncTimeout = 20 * time.Second

// A peerError is the peer's or the network's, and says nothing about this cluster's health.
type peerError struct{ error }

// A rejection says that the executor has sent something invalid. The same pages are asked for again.
type rejection struct{ error }

// errEarly postpones a page until the origin has made its own line for each run on it.
var errEarly = errors.New("can't verify the peer's ledger page yet: waiting for this cluster to record all runs that " +
	"the page lists")

// syncOnce makes one call to the executor, stores what it brings, and updates l. more says that the
// next call should follow at once. A nil error without more means that l has all pages.
func (s *Service) syncOnce(ctx context.Context, l *Ledger) (more bool, err error) {
	q, err := s.request(ctx, l)
	if err != nil {
		return false, err
	}
	before := *l
	a, err := s.callReturning(ctx, l, q)
	if err == nil {
		err = s.takeResponse(ctx, l, a)
	}
	if r, ok := errors.AsType[rejection](err); ok {
		if reason := carrier.Printable(r.Error()); reason != l.Rejected {
			err = errors.Join(err, s.note(ctx, l, noteArgs{Rejected: reason, Quiet: errors.Is(r.error, errUnknownCA)}))
		}
		return false, peerError{err}
	}
	if err != nil {
		return false, err
	}
	progress := l.Head > before.Head || l.Countersigned > before.Countersigned
	backlog := a.Head > l.Head || l.Head-l.Countersigned > maxPages || q.Statement != nil ||
		len(q.Adjustments) > 0 || slices.ContainsFunc(a.Pages, full)
	if l.State != Stopped && a.Head > l.Head && !progress {
		return false, peerError{errors.New("failed to sync the ledger: the peer reported new pages but sent none")}
	}
	return l.State != before.State || progress && backlog, nil
}

func full(p *receipt.Page) bool { return len(p.Lines) == receipt.MaxLines }

// request returns the next request for a ledger.
func (s *Service) request(ctx context.Context, l *Ledger) (*SyncRequest, error) {
	q := &SyncRequest{Ledger: l.Name, After: l.Head, HeadHash: l.HeadHash}
	if l.State == Stopped {
		q.Stopped = l.Reason
	}
	for _, p := range l.Proposals {
		q.Adjustments = append(q.Adjustments, p.Adjustment)
	}
	var certs receipt.Certificates
	var renewed []resignArgs
	err := s.view(ctx, func(r storage.Snapshot) error {
		for n := l.Countersigned + 1; n <= min(l.Head, l.Countersigned+maxPages); n++ {
			h, err := loadHead(r, l.ID, n)
			if err == nil {
				err = addSigners(r, &certs, h.Signature.Signer, h.Countersignature.Signer)
			}
			if err != nil {
				return err
			}
			c := Countersigned{n, h.Signature, h.Countersignature}
			if authorityOf(certs.Signer(c.Countersignature.Signer)) != s.o.Key.Authority() {
				var signer receipt.Signer
				c.Countersignature, signer, err = receipt.Countersign(s.o.Key, h.Head, c.Countersignature.Disputes)
				if err != nil {
					return err
				}
				renewed = append(renewed, resignArgs{s.target(l), c, signer})
			}
			q.Countersignatures = append(q.Countersignatures, c)
		}
		var err error
		q.Statement, err = l.statementRequest(r)
		return err
	})
	for _, a := range renewed {
		if err == nil {
			err = commit(ctx, s, s.o.Commands.resign, a)
		}
	}
	if err == nil && len(renewed) > 0 {
		return s.request(ctx, l)
	}
	q.Signers = certs.Signers
	return q, err
}

// statementRequest returns the statement that the origin waits for, or nil.
func (l *Ledger) statementRequest(r storage.Reader) (*StatementRequest, error) {
	if l.Asked <= l.Stated || l.State != Open {
		return nil, nil
	}
	month, err := l.unstated(r)
	if err != nil || month == "" {
		return nil, err
	}
	missing, err := l.missingRows(r, month)
	return &StatementRequest{Month: month, Missing: missing}, err
}

// resignArgs replace a countersignature by a former CA that the executor has not taken yet, and
// may no longer accept.
type resignArgs struct {
	target
	Countersigned
	Signer receipt.Signer `json:"signer"`
}

func evalResign(tx storage.Tx, l *Ledger, a resignArgs) error {
	return l.setSignatures(tx, a.Countersigned, a.Signer)
}

// call sends a request to a node of the peer.
func (s *Service) call(ctx context.Context, l *Ledger, q *SyncRequest) (*SyncResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	if q.Statement != nil { // only closeMonths asks before the statement is due
		q.Statement.Closing = s.now().Before(statementDue(q.Statement.Month))
	}
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	addresses := s.o.Addresses(l.PeeringID)
	if len(addresses) == 0 {
		return nil, peerError{errors.New("the peer has no known address")}
	}
	to := link.Target{PeeringID: l.PeeringID, Address: addresses[rand.N(len(addresses))]}
	resp, err := s.o.Links.Do(ctx, to, link.Request{
		Method: http.MethodPost, Path: SyncPath, Header: http.Header{}, Body: body, MaxResponse: -1,
	})
	if err != nil {
		return nil, peerError{err}
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(io.LimitReader(resp.Body, maxResponse+1)); err != nil {
		return nil, peerError{err}
	}
	if resp.StatusCode != http.StatusOK {
		var said struct {
			Error struct {
				Message string `json:"message"`
				Details struct {
					ReturnAfter *int64 `json:"return_after"`
				} `json:"details"`
			} `json:"error"`
		}
		_ = strictjson.Decode(body, &said)
		err = fmt.Errorf("the peer returned %d: %s", resp.StatusCode, carrier.Printable(said.Error.Message))
		if after := said.Error.Details.ReturnAfter; after != nil {
			err = pagesWanted{err, *after}
		}
		return nil, peerError{err}
	}
	a, err := DecodeResponse(body)
	if err != nil {
		return nil, rejection{err}
	}
	return a, nil
}

// takeResponse stores the pages of a response, and what the executor has acknowledged.
func (s *Service) takeResponse(ctx context.Context, l *Ledger, a *SyncResponse) error {
	head, acknowledged := l.Head, min(a.Countersigned, l.Head)
	certs := &receipt.Certificates{Signers: a.Signers}
	var err error
	for i := 0; i < len(a.Pages) && err == nil && l.State != Stopped; i++ {
		if l.State == Open && l.Rejected != "" && datedAfter(a.Pages[i], s.now().Add(countersignWait)) {
			return s.stop(ctx, l, stopArgs{Reason: stopGap}) // the operators can then begin a new ledger
		}
		err = s.takePage(ctx, l, a.Pages[i], certs, acknowledged)
	}
	if fault.Is(err, fault.PayloadTooLarge) {
		err = rejection{fmt.Errorf("ledger page %d exceeds the size limit", l.Head+1)}
	}
	if err == nil && a.Head < head && l.State != Stopped {
		return s.stop(ctx, l, stopArgs{Reason: stopGap})
	}
	if err == nil && l.Rewound && a.Head <= l.Head {
		err = update(ctx, s, l, s.o.Commands.rewind, rewindArgs{target: s.target(l)})
	}
	n := noteArgs{Countersigned: acknowledged, StopShared: l.State == Stopped && a.Stopped, Synced: err == nil}
	outdated := l.Rejected != "" || s.now().Sub(l.SyncedAt) > syncEvery/2
	if n.Countersigned > l.Countersigned || n.StopShared != l.StopShared || n.Synced && outdated {
		err = errors.Join(err, s.note(ctx, l, n))
	}
	return err
}

// datedAfter reports whether a page's head has a later time than t, as it has if the executor's clock ran
// ahead. The executor can't date a page again, and later pages wait behind it. p may be nil.
func datedAfter(p *receipt.Page, t time.Time) bool {
	if p == nil {
		return false
	}
	head, err := receipt.DecodeHead(p.Head)
	return err == nil && head.Time.After(t)
}

// noteArgs record the outcome of a sync.
type noteArgs struct {
	target
	Countersigned int64  `json:"countersigned,omitempty"`
	Synced        bool   `json:"synced,omitempty"`
	StopShared    bool   `json:"stop_shared,omitempty"`
	Rejected      string `json:"rejected,omitempty"`
	// Quiet leaves out the audit record: a peer that replaces its CA signs before it is followed.
	Quiet bool `json:"quiet,omitempty"`
}

func (s *Service) note(ctx context.Context, l *Ledger, a noteArgs) error {
	a.target = s.target(l)
	return update(ctx, s, l, s.o.Commands.note, a)
}

func evalNote(tx storage.Tx, l *Ledger, a noteArgs) error {
	l.Countersigned, l.StopShared = max(l.Countersigned, a.Countersigned), l.StopShared || a.StopShared
	if a.Synced {
		l.SyncedAt, l.Rejected = a.Now, ""
	}
	if a.Rejected == "" {
		return nil
	}
	l.Rejected = a.Rejected
	if a.Quiet || a.Now.Sub(l.RejectedAt) <= time.Hour { // a peer must not fill the audit log
		return nil
	}
	l.RejectedAt = a.Now
	return l.audit(tx, "ledger.rejected", map[string]any{"reason": a.Rejected})
}
