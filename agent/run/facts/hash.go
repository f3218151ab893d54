package facts

import (
	"encoding/hex"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/outbound"
	"github.com/nexixai/agentos/agent/run/placeholder"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// rebuildInput returns the hashed form of the input that a run was sent with, as far as the store
// still has its parts.
func rebuildInput(r storage.Reader, st *state.State, fwd *run.Forwarding) (_ []byte, err error) {
	f := &outbound.Forward{Forwarding: *fwd}
	if f.Assignment, err = service.ReadAssignment(r, st); err != nil {
		return nil, err
	}
	if err := f.LoadInput(r, st); err != nil {
		return nil, err
	}
	out, err := f.Outbound()
	if err != nil {
		return nil, state.ErrDamaged("redaction", st.Keys, err)
	}
	if digest := fwd.Sent.Input; digest != nil {
		return outbound.HashedInput(out.Input, digest.Files)
	}
	var files []string
	for _, fileID := range out.Input.FileIDs() {
		if stored, err := file.Find(r, st.TenantID, fileID); err != nil {
			return nil, err
		} else if stored != nil {
			files = append(files, stored.SHA256)
		}
	}
	return outbound.HashedInput(out.Input, files)
}

// HashedOutput returns the bytes of a final event's output that are hashed; none if it has no output.
// They are encoded again, as they are for an origin from which the rest is withheld.
func HashedOutput(final *event.View) []byte {
	output := state.JSONMember(final.Payload, "output")
	if event.Type(final.Type) != event.RunCompleted || output == nil {
		return nil
	}
	raw, err := payload.Encode(json.RawMessage(output))
	if err != nil {
		return slices.Clone(output)
	}
	return raw
}

// crossedOutput is HashedOutput for the output as it crossed on one side: the executor has sent
// placeholders, and the run's own origin gets their values.
func crossedOutput(r storage.Reader, st *state.State, side run.Side, final *event.View) (_ []byte, err error) {
	if side == run.AsOrigin {
		if final, err = placeholder.AsReceived(r, st, final); err != nil {
			return nil, err
		}
	}
	return HashedOutput(final), nil
}

// AppendHashedEvent appends the line that stands for an event in the hash of its journal.
func AppendHashedEvent(b []byte, v *event.View) []byte {
	b = strconv.AppendUint(b, v.Sequence, 10)
	for _, part := range [...][]byte{v.ID, v.Type, v.Time} {
		b = append(append(b, ' '), part...)
	}
	return append(b, '\n')
}

// hashJournal returns the hashes of the events and of the output of a run that has ended. The first
// covers one line for each event, with its sequence, id, type and time. Payloads are left out: a grant
// can begin to withhold them at any event, and the executor doesn't record how each was sent.
func hashJournal(r storage.Reader, st *state.State, side run.Side, salt []byte) (events, output string, err error) {
	h := outbound.NewSaltedHash(salt, outbound.EventsLabel)
	var line []byte
	err = st.ReadEvents(r, 1, st.Sequence, func(v *event.View) error {
		line = AppendHashedEvent(line[:0], v)
		h.Write(line)
		if v.Sequence != st.Sequence {
			return nil
		}

		crossed, err := crossedOutput(r, st, side, v)
		output = outbound.SaltedHash(salt, outbound.OutputLabel, crossed)
		return err
	})
	return hex.EncodeToString(h.Sum(nil)), output, err
}

// Content is what a receipt's hashes of input and output were made from. Each is the SHA-256 of Salt,
// the word "input" or "output", a zero byte, and the content.
type Content struct {
	Salt []byte
	// Input is nil if it can't be rebuilt. Output is empty unless the run has completed.
	Input, Output []byte
}

// ReadContent returns the content of the receipt of one side of a run. The error is fault.NotFound if
// the run has been deleted, hasn't ended, or has no such receipt. signedInput is the receipt's hash of
// the input, which counts if the origin has stored none.
func ReadContent(r storage.Reader, tenantID, runID string, side run.Side, signedInput string) (*Content, error) {
	if !id.Valid(runID) {
		return nil, state.ErrNoRun()
	}
	st, err := state.ReadState(r, state.KeysOf(tenantID, runID))
	if err != nil {
		return nil, err
	}
	if !st.Status.Final() || !slices.Contains(st.ReceiptSides(), side) {
		return nil, fault.New(fault.NotFound, "The run has no receipt for the requested side of the peering.")
	}
	final, err := st.LastEvent(r)
	if err != nil {
		return nil, err
	}
	c := new(Content)
	if c.Output, err = crossedOutput(r, st, side, &final); err != nil {
		return nil, err
	}
	if side == run.AsOrigin {
		return c, readSentInput(r, st, c, signedInput)
	}
	return c, readReceivedInput(r, st, c)
}

func readSentInput(r storage.Reader, st *state.State, c *Content, hash string) error {
	f, err := readSent(r, st.Keys)
	if err != nil {
		return err
	}
	c.Salt = f.Salt
	if f.Sent.Input != nil {
		hash = f.Sent.Input.SHA256
	}

	for _, redaction := range possibleRedactions(f.Redaction) {
		f.Redaction = redaction
		input, err := rebuildInput(r, st, f)
		if err != nil {
			return err
		}

		if outbound.SaltedHash(c.Salt, outbound.InputLabel, input) == hash {
			c.Input = input
			break
		}
	}
	return nil
}

// possibleRedactions returns an offer's redaction, and what it may have amounted to under the detectors
// with which an old input was hashed: they found nothing, or nothing of one type.
func possibleRedactions(offered *run.Redaction) []*run.Redaction {
	if offered == nil {
		return []*run.Redaction{nil}
	}

	all := []*run.Redaction{offered, nil}
	types := offered.Ruleset.Redact
	for i := range types {
		fewer := *offered
		fewer.Ruleset.Redact = slices.Concat(types[:i], types[i+1:])
		all = append(all, &fewer)
	}
	return all
}

func readReceivedInput(r storage.Reader, st *state.State, c *Content) error {
	in, err := readReceived(r, st.Keys)
	if err != nil {
		return err
	}
	rec, err := state.ReadRecord(r, st.Keys)
	if err != nil {
		return err
	}
	req, err := rec.DecodeRequest()
	if err != nil {
		return err
	}
	c.Salt = in.Receipt.Salt
	c.Input, err = outbound.HashedInput(req.Input, in.Receipt.Input.Files)
	return err
}
