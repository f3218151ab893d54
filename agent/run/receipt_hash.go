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

// SaltBytes is the length of the random value that salts the hashes of a run's receipt. It is deleted
// with the run, after which nobody can test a guess at a short input.
const SaltBytes = 32

// The labels that tell the three hashes of a receipt apart.
const (
	InputLabel  = "input"
	OutputLabel = "output"
	EventsLabel = "events"
)

// NewSaltedHash returns a hash that has consumed the salt and the label.
func NewSaltedHash(salt []byte, label string) hash.Hash {
	h := sha256.New()
	h.Write(salt)
	h.Write(append([]byte(label), 0))
	return h
}

// SaltedHash returns the salted hash of content, in hexadecimal.
func SaltedHash(salt []byte, label string, content []byte) string {
	h := NewSaltedHash(salt, label)
	h.Write(content)
	return hex.EncodeToString(h.Sum(nil))
}

// prepareReceipts gives a new run its salt, if any of its targets has receipts.
func prepareReceipts(f *Forwarding, clusterID string) {
	if slices.ContainsFunc(f.Targets, func(t Target) bool { return t.Receipts }) {
		f.Salt, f.ClusterID = make([]byte, SaltBytes), clusterID
		rand.Read(f.Salt)
	}
}

// nextSalt returns the salt for a run that a command derives from this one, or nil if this has none.
func nextSalt(f *Forwarding) []byte {
	if f.Salt == nil {
		return nil
	}
	return NewSaltedHash(f.Salt, "next").Sum(nil)
}

// InputDigest is the hash of a run's input as it crossed. It is taken at that moment, because the
// earlier turns and the files in it may be deleted before the run is.
type InputDigest struct {
	SHA256 string `json:"sha256"`
	// Files are the hashes of the input's files, in the order in which it first names them.
	Files []string `json:"files,omitempty"`
}

// HashedInput returns the bytes of an input that are hashed. A file has another id at each side, so
// the hash of its content stands for it.
func HashedInput(in Input, files []string) ([]byte, error) {
	fileIDs := in.FileIDs()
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
	in.SetDefaults()
	raw, err := payload.Encode(&in)
	if err != nil {
		return nil, fmt.Errorf("run: encode input: %w", err)
	}
	return raw, nil
}

// DigestInput returns the salted hashes of an input and its files.
func DigestInput(salt []byte, in *Input, files []file.Description) (d InputDigest, err error) {
	for _, fileID := range in.FileIDs() {
		if i := slices.IndexFunc(files, func(f file.Description) bool { return f.ID == fileID }); i >= 0 {
			d.Files = append(d.Files, files[i].SHA256)
		}
	}
	raw, err := HashedInput(*in, d.Files)
	d.SHA256 = SaltedHash(salt, InputLabel, raw)
	return d, err
}

// DigestInput returns the salt to send with the run, and the digest of the input that is sent, for the
// first Relay. Both are nil if the target has no receipts.
func (f *Forward) DigestInput(in *Input, files []file.Description) (salt []byte, _ *InputDigest, err error) {
	if f.Sent == nil {
		return nil, nil, nil
	}
	d, err := DigestInput(f.Salt, in, files)
	return f.Salt, &d, err
}

// prepareReceipt digests the input of an arrival whose origin wants a receipt.
func (s *InboundService) prepareReceipt(ctx context.Context, a *Arrival) error {
	switch {
	case len(a.Salt) == 0 || a.AgentID == CheckAgent:
		return nil
	case len(a.Salt) != SaltBytes:
		return fault.Invalid("forward.origin.receipt_salt", "The salt of a receipt has %d bytes.", SaltBytes)
	}
	needed := feature.Receipts
	if a.Settlement {
		needed = feature.Settlement
	}
	if err := needed.Check(ctx, s.store, storage.Read{}); err != nil {
		return err
	}
	digest, err := DigestInput(a.Salt, &a.Request.Input, a.Described)
	a.Receipt = &ReceivedOffer{Salt: a.Salt, ClusterID: s.clusterID, Attempt: a.Attempt, Input: digest}
	return err
}

// rebuildInput returns the hashed form of the input that a run was sent with, as far as the store
// still has its parts.
func rebuildInput(r storage.Reader, st *State, fwd *Forwarding) (_ []byte, err error) {
	f := &Forward{Forwarding: *fwd}
	if f.Assignment, err = ReadAssignment(r, st); err != nil {
		return nil, err
	}
	before, err := Dialogue(r, st, f.Auth.PolicyContext, MaxMessageBytes)
	if err != nil {
		return nil, err
	}
	if f.Input, err = f.InputAfter(r, before.Messages); err != nil {
		return nil, err
	}
	out, err := f.Outbound()
	if err != nil {
		return nil, ErrDamaged("redaction", st.Keys, err)
	}
	if digest := fwd.Sent.Input; digest != nil {
		return HashedInput(out.Input, digest.Files)
	}
	var files []string
	for _, fileID := range out.Input.FileIDs() {
		if stored, err := file.Find(r, st.TenantID, fileID); err != nil {
			return nil, err
		} else if stored != nil {
			files = append(files, stored.SHA256)
		}
	}
	return HashedInput(out.Input, files)
}

// hashedOutput returns the bytes of a final event's output that are hashed; none if it has no output.
// They are encoded again, as they are for an origin from which the rest is withheld.
func hashedOutput(final *event.View) []byte {
	output := JSONMember(final.Payload, "output")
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
func hashJournal(r storage.Reader, st *State, salt []byte) (events, output string, err error) {
	h := NewSaltedHash(salt, EventsLabel)
	var line []byte
	err = st.ReadEvents(r, 1, st.Sequence, func(v *event.View) error {
		line = strconv.AppendUint(line[:0], v.Sequence, 10)
		for _, part := range [...][]byte{v.ID, v.Type, v.Time} {
			line = append(append(line, ' '), part...)
		}
		line = append(line, '\n')
		h.Write(line)
		if v.Sequence == st.Sequence {
			output = SaltedHash(salt, OutputLabel, hashedOutput(v))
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
		return nil, ErrNoRun()
	}
	st, err := ReadState(r, KeysOf(tenantID, runID))
	if err != nil {
		return nil, err
	}
	if !st.Status.Final() || !slices.Contains(st.ReceiptSides(), side) {
		return nil, fault.New(fault.NotFound, "The run has no such receipt.")
	}
	final, err := st.LastEvent(r)
	if err != nil {
		return nil, err
	}
	c := &Content{Output: hashedOutput(&final)}
	if side == AsOrigin {
		return c, readSentInput(r, st, c)
	}
	return c, readReceivedInput(r, st, c)
}

func readSentInput(r storage.Reader, st *State, c *Content) error {
	f, err := readSent(r, st.Keys)
	if err != nil {
		return err
	}
	c.Salt = f.Salt
	c.Input, err = rebuildInput(r, st, f)
	if digest := f.Sent.Input; digest != nil && digest.SHA256 != SaltedHash(c.Salt, InputLabel, c.Input) {
		c.Input = nil
	}
	return err
}

func readReceivedInput(r storage.Reader, st *State, c *Content) error {
	in, err := readReceived(r, st.Keys)
	if err != nil {
		return err
	}
	rec, err := ReadRecord(r, st.Keys)
	if err != nil {
		return err
	}
	req, err := rec.DecodeRequest()
	if err != nil {
		return err
	}
	c.Salt = in.Receipt.Salt
	c.Input, err = HashedInput(req.Input, in.Receipt.Input.Files)
	return err
}
