package run

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/feature"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/storage"
)

// saltBytes is the length of the random value that salts the hashes of a run's receipt. It is deleted
// with the run, after which nobody can test a guess at a short input.
const saltBytes = 32

// The labels that tell the three hashes of a receipt apart.
const (
	inputLabel  = "input"
	outputLabel = "output"
	eventsLabel = "events"
)

func newSaltedHash(salt []byte, label string) hash.Hash {
	h := sha256.New()
	h.Write(salt)
	h.Write(append([]byte(label), 0))
	return h
}

func saltedHash(salt []byte, label string, content []byte) string {
	h := newSaltedHash(salt, label)
	h.Write(content)
	return hex.EncodeToString(h.Sum(nil))
}

// prepareReceipts gives a new run its salt, if any of its targets has receipts.
func (f *Forwarding) prepareReceipts(clusterID string) {
	if slices.ContainsFunc(f.Targets, func(t Target) bool { return t.Receipts }) {
		f.Salt, f.ClusterID = make([]byte, saltBytes), clusterID
		rand.Read(f.Salt)
	}
}

// nextSalt returns the salt for a run that a command derives from this one, or nil if this has none.
func (f *Forwarding) nextSalt() []byte {
	if f.Salt == nil {
		return nil
	}
	return newSaltedHash(f.Salt, "next").Sum(nil)
}

// InputDigest is the hash of a run's input as it crossed. It is taken at that moment, because the
// earlier turns and the files in it may be deleted before the run is.
type InputDigest struct {
	SHA256 string `json:"sha256"`
	// Files are the hashes of the input's files, in the order in which it first names them.
	Files []string `json:"files,omitempty"`
}

// hashedInput returns the bytes of an input that are hashed. A file has another id at each side, so
// the hash of its content stands for it.
func hashedInput(in Input, files []string) ([]byte, error) {
	fileIDs := in.fileIDs()
	in.Messages = slices.Clone(in.Messages)
	for i := range in.Messages {
		parts := slices.Clone(in.Messages[i].Content)
		for j := range parts {
			if n := slices.Index(fileIDs, parts[j].FileID); n >= 0 && n < len(files) {
				parts[j].FileID = "sha256:" + files[n]
			}
		}
		in.Messages[i].Content = parts
	}
	in.complete()
	raw, err := payload.Encode(&in)
	if err != nil {
		return nil, fmt.Errorf("run: encode input: %w", err)
	}
	return raw, nil
}

func digestInput(salt []byte, in *Input, files []file.Description) (d InputDigest, err error) {
	for _, fileID := range in.fileIDs() {
		if i := slices.IndexFunc(files, func(f file.Description) bool { return f.ID == fileID }); i >= 0 {
			d.Files = append(d.Files, files[i].SHA256)
		}
	}
	raw, err := hashedInput(*in, d.Files)
	d.SHA256 = saltedHash(salt, inputLabel, raw)
	return d, err
}

// DigestInput returns the salt to send with the run, and the digest of the input that is sent, for the
// first Relay. Both are nil if the target has no receipts.
func (f *Forward) DigestInput(in *Input, files []file.Description) (salt []byte, _ *InputDigest, err error) {
	if f.Sent == nil {
		return nil, nil, nil
	}
	d, err := digestInput(f.Salt, in, files)
	return f.Salt, &d, err
}

// prepareReceipt digests the input of an arrival whose origin wants a receipt.
func (s *InboundService) prepareReceipt(ctx context.Context, a *Arrival) error {
	switch {
	case len(a.Salt) == 0 || a.AgentID == CheckAgent:
		return nil
	case len(a.Salt) != saltBytes:
		return fault.Invalid("forward.origin.receipt_salt", "The salt of a receipt has %d bytes.", saltBytes)
	}
	needed := feature.Receipts
	if a.Settlement {
		needed = feature.Settlement
	}
	if err := needed.Check(ctx, s.store, storage.Read{}); err != nil {
		return err
	}
	digest, err := digestInput(a.Salt, &a.Request.Input, a.Described)
	a.Receipt = &received{Salt: a.Salt, ClusterID: s.clusterID, Attempt: a.Attempt, Input: digest}
	return err
}

// rebuildInput returns the hashed form of the input that a run was sent with, as far as the store
// still has its parts.
func (st *state) rebuildInput(r storage.Reader, fwd *Forwarding) (_ []byte, err error) {
	f := &Forward{Forwarding: *fwd}
	if f.Assignment, err = st.assignment(r); err != nil {
		return nil, err
	}
	before, err := st.history(r, f.Auth.PolicyContext, maxMessageBytes)
	if err != nil {
		return nil, err
	}
	if f.Input, err = f.input(r, before.Messages); err != nil {
		return nil, err
	}
	out, err := f.Outbound()
	if err != nil {
		return nil, broken("redaction", st.keys, err)
	}
	if digest := fwd.Sent.Input; digest != nil {
		return hashedInput(out.Input, digest.Files)
	}
	var files []string
	for _, fileID := range out.Input.fileIDs() {
		if stored, err := file.Find(r, st.tenantID, fileID); err != nil {
			return nil, err
		} else if stored != nil {
			files = append(files, stored.SHA256)
		}
	}
	return hashedInput(out.Input, files)
}

// hashedOutput returns the bytes of a final event's output that are hashed; none if it has no output.
// They are encoded again, as they are for an origin from which the rest is withheld.
func hashedOutput(final *event.View) []byte {
	output := member(final.Payload, "output")
	if event.Type(final.Type) != event.RunCompleted || output == nil {
		return nil
	}
	raw, err := payload.Encode(json.RawMessage(output))
	if err != nil {
		return slices.Clone(output)
	}
	return raw
}

// hashJournal returns the hashes of the events and of the output of a run that has ended. The first
// covers one line for each event, with its sequence, id, type and time. Payloads are left out: a grant
// can begin to withhold them at any event, and the executor doesn't record how each was sent.
func (st *state) hashJournal(r storage.Reader, salt []byte) (events, output string, err error) {
	h := newSaltedHash(salt, eventsLabel)
	var line []byte
	err = st.readEvents(r, 1, st.Sequence, func(v *event.View) error {
		line = strconv.AppendUint(line[:0], v.Sequence, 10)
		for _, part := range [...][]byte{v.ID, v.Type, v.Time} {
			line = append(append(line, ' '), part...)
		}
		line = append(line, '\n')
		h.Write(line)
		if v.Sequence == st.Sequence {
			output = saltedHash(salt, outputLabel, hashedOutput(v))
		}
		return nil
	})
	return hex.EncodeToString(h.Sum(nil)), output, err
}

// Content is what a receipt's hashes of input and output were made from. Each is the SHA-256 of Salt,
// the word "input" or "output", a zero byte, and the content.
type Content struct {
	Salt []byte
	// Input is nil if parts of it have been deleted. Output is empty unless the run has completed.
	Input, Output []byte
}

// ReadContent returns the content of the receipt of one side of a run. The error is fault.NotFound if
// the run has been deleted, hasn't ended, or has no such receipt.
func ReadContent(r storage.Reader, tenantID, runID string, side Side) (*Content, error) {
	if !id.Valid(runID) {
		return nil, errNoRun()
	}
	st, err := readState(r, keys{tenantID, runID})
	if err != nil {
		return nil, err
	}
	if !st.Status.Final() || !slices.Contains(st.sides(), side) {
		return nil, fault.New(fault.NotFound, "The run has no such receipt.")
	}
	final, err := st.lastEvent(r)
	if err != nil {
		return nil, err
	}
	c := &Content{Output: hashedOutput(&final)}
	if side == AsOrigin {
		return c, st.readSentInput(r, c)
	}
	return c, st.readReceivedInput(r, c)
}

func (st *state) readSentInput(r storage.Reader, c *Content) error {
	f, err := st.readSent(r)
	if err != nil {
		return err
	}
	c.Salt = f.Salt
	c.Input, err = st.rebuildInput(r, f)
	if digest := f.Sent.Input; digest != nil && digest.SHA256 != saltedHash(c.Salt, inputLabel, c.Input) {
		c.Input = nil
	}
	return err
}

func (st *state) readReceivedInput(r storage.Reader, c *Content) error {
	in, err := st.readReceived(r)
	if err != nil {
		return err
	}
	rec, err := readRecord(r, st.keys)
	if err != nil {
		return err
	}
	req, err := rec.request()
	if err != nil {
		return err
	}
	c.Salt = in.Receipt.Salt
	c.Input, err = hashedInput(req.Input, in.Receipt.Input.Files)
	return err
}
