package outbound

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"slices"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/payload"
	"github.com/nexixai/agentos/agent/run"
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
func prepareReceipts(f *run.Forwarding, clusterID string) {
	if slices.ContainsFunc(f.Targets, func(t run.Target) bool { return t.Receipts }) {
		f.Salt, f.ClusterID = make([]byte, SaltBytes), clusterID
		rand.Read(f.Salt)
	}
}

// nextSalt returns the salt for a run that a command derives from this one, or nil if this has none.
func nextSalt(f *run.Forwarding) []byte {
	if f.Salt == nil {
		return nil
	}
	return NewSaltedHash(f.Salt, "next").Sum(nil)
}

// HashedInput returns the bytes of an input that are hashed. A file has another id at each side, so
// the hash of its content stands for it.
func HashedInput(in run.Input, files []string) ([]byte, error) {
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
		return nil, fmt.Errorf("run: failed to encode input: %w", err)
	}
	return raw, nil
}

// DigestInput returns the salted hashes of an input and its files.
func DigestInput(salt []byte, in *run.Input, files []file.Description) (d run.InputDigest, err error) {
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
func (f *Forward) DigestInput(in *run.Input, files []file.Description) (salt []byte, _ *run.InputDigest, err error) {
	if f.Sent == nil {
		return nil, nil, nil
	}
	d, err := DigestInput(f.Salt, in, files)
	return f.Salt, &d, err
}
