package state

import (
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/feature"
)

// Recipient is the outside agent to which a call is about to send a message.
type Recipient struct {
	ToolID string `json:"tool_id"`
	Host   string `json:"host"`
	// WithInput says that the message has the run's files and its conversation.
	WithInput bool `json:"with_input,omitempty"`
}

// AuditRecipient names a recipient, which may be nil, in the audit log, unless the run has done so.
func (st *State) AuditRecipient(tx storage.Tx, to *Recipient) error {
	if to == nil {
		return nil
	}
	if on, err := feature.OutsideAudit.IsOn(tx); !on {
		return err
	}

	key := st.join("/runs/", "/recipients/"+to.ToolID)
	audited, err := tx.Get(key)
	if err != nil || string(audited) == to.Host {
		return err
	}
	tx.Set(key, []byte(to.Host))

	subject, err := st.ReadTrail(tx)
	if err != nil {
		return err
	}
	return subject.RecordRecipient(tx, to.ToolID, to.Host, to.WithInput)
}
