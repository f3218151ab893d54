package replica

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
)

// A batch consists of the number of proposals and, for each, one byte (1 for a read barrier), kind, ID and arguments. The response
// consists of the number of outcomes and, for each, one byte for its type, the index, and a body. Numbers are uvarints; kind, ID,
// arguments and body are length-prefixed.
const (
	outcomeResult = 0
	outcomeError  = 1
	outcomeRetry  = 2
)

var errBatch = errors.New("storage: failed to decode a command batch sent between members")

func appendBytes[T string | []byte](b []byte, v T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(v))), v...)
}

func encodeBatch(batch []*proposal) []byte {
	b := binary.AppendUvarint(nil, uint64(len(batch)))
	for _, p := range batch {
		b = append(b, pick[byte](p.readBarrier, 1, 0))
		b = appendBytes(b, p.cmd.Kind)
		b = appendBytes(b, p.cmd.ID)
		b = appendBytes(b, p.args)
	}
	return b
}

// cursor decodes a message; err is sticky.
type cursor struct {
	b   []byte
	err error
}

func (c *cursor) number() uint64 {
	v, n := binary.Uvarint(c.b)
	if n <= 0 {
		c.b, c.err = nil, errBatch
		return 0
	}
	c.b = c.b[n:]
	return v
}

func (c *cursor) bytes() []byte {
	n := c.number()
	if n > uint64(len(c.b)) {
		c.b, c.err = nil, errBatch
		return nil
	}
	v := c.b[:n:n]
	c.b = c.b[n:]
	return v
}

func (c *cursor) byte() byte {
	if len(c.b) == 0 {
		c.err = errBatch
		return 0
	}
	v := c.b[0]
	c.b = c.b[1:]
	return v
}

func decodeBatch(ctx context.Context, reg *storage.Registry, b []byte) ([]*proposal, error) {
	c := cursor{b: b}
	n := c.number()
	if n > batchProposals {
		return nil, errBatch
	}
	proposals := make([]*proposal, 0, n)
	for range n {
		readBarrier := c.byte() == 1
		cmd := storage.Command{Kind: string(c.bytes()), ID: string(c.bytes())}
		args := c.bytes()
		if c.err != nil {
			return nil, c.err
		}
		p := newProposal(ctx, cmd, readBarrier)
		if !readBarrier {
			p.cmd.Args, p.outcome.err = reg.DecodeArgs(cmd.Kind, args)
		}
		proposals = append(proposals, p)
	}
	if len(c.b) != 0 {
		return nil, errBatch
	}
	return proposals, nil
}

// wireFault is the encoding of an error sent between two nodes of one cluster.
type wireFault struct {
	Code         fault.Code     `json:"code"`
	Message      string         `json:"message"`
	Details      map[string]any `json:"details,omitempty"`
	RetryAfterMS int64          `json:"retry_after_ms,omitempty"`
	Cause        string         `json:"cause,omitempty"`
}

func encodeResponses(outcomes []outcome) ([]byte, error) {
	b := binary.AppendUvarint(nil, uint64(len(outcomes)))
	for _, o := range outcomes {
		kind, body := byte(outcomeResult), []byte(nil)
		var err error
		switch {
		case o.retry:
			kind = outcomeRetry
		case o.err != nil:
			kind = outcomeError
			f := fault.Of(o.err)
			w := wireFault{Code: f.Code, Message: f.Message, Details: f.Details, RetryAfterMS: f.RetryAfter.Milliseconds()}
			if f.Err != nil {
				w.Cause = f.Err.Error()
			}
			body, err = json.Marshal(w)
		default:
			body, err = storage.Encode(o.result)
		}
		if err != nil {
			return nil, err
		}
		b = append(b, kind)
		b = binary.AppendUvarint(b, o.index)
		b = appendBytes(b, body)
	}
	return b, nil
}

func decodeResponses(reg *storage.Registry, batch []*proposal, b []byte) ([]outcome, error) {
	c := cursor{b: b}
	if c.number() != uint64(len(batch)) {
		return nil, errBatch
	}
	outcomes := make([]outcome, len(batch))
	for i, p := range batch {
		kind, index, body := c.byte(), c.number(), c.bytes()
		if c.err != nil {
			return nil, c.err
		}
		o := outcome{index: index}
		switch kind {
		case outcomeRetry:
			o.retry = true
		case outcomeError:
			var w wireFault
			if err := json.Unmarshal(body, &w); err != nil {
				return nil, err
			}
			f := &fault.Error{Code: w.Code, Message: w.Message, Details: w.Details, RetryAfter: time.Duration(w.RetryAfterMS) * time.Millisecond}
			if w.Cause != "" {
				f.Err = errors.New(w.Cause)
			}
			o.err = f
		case outcomeResult:
			if p.readBarrier {
				break
			}
			var err error
			if o.result, err = reg.DecodeResult(p.cmd.Kind, body); err != nil {
				return nil, err
			}
		default:
			return nil, errBatch
		}
		outcomes[i] = o
	}
	return outcomes, nil
}
