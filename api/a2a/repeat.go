package a2a

import (
	"crypto/sha256"
	"encoding/hex"

	"github.com/nexixai/agentos/internal/rawjson"
)

// answerKey returns the idempotency key of a message to a task. It covers the content, so that a client
// which has one id for all of its messages loses no different answer.
func (m *message) answerKey() string {
	sum := sha256.Sum256(rawjson.MustMarshal([]string{m.TaskID, m.MessageID, m.text()}))
	return "a2a-" + hex.EncodeToString(sum[:16])
}
