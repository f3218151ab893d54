package storage

import (
	"encoding/json"
	"fmt"
	"strings"
)

// FindAnswers returns the IDs of the commands whose saved results match.
func FindAnswers(r Reader, match func(result json.RawMessage) bool) (ids []string, err error) {
	err = r.Scan(Prefix(answerKeys), func(key string, value []byte) bool {
		var a answer
		if json.Unmarshal(value, &a) == nil && match(a.Result) {
			ids = append(ids, strings.Clone(key[len(answerKeys):]))
		}
		return true
	})
	return ids, err
}

// EditAnswer replaces the saved result of a command, if there is one, unless edit returns nil. It
// removes data from a result before AnswerTTL has passed, while the command stays idempotent.
func EditAnswer(tx Tx, id string, edit func(result json.RawMessage) json.RawMessage) error {
	kept, err := tx.Get(answerKeys + id)
	if err != nil || kept == nil {
		return err
	}

	var a answer
	if err := json.Unmarshal(kept, &a); err != nil {
		return fmt.Errorf("storage: failed to decode the stored result of command %s: %w", id, err)
	}

	a.Result = edit(a.Result)
	if a.Result == nil {
		return nil
	}

	edited, err := Encode(a)
	if err == nil {
		tx.Set(answerKeys+id, edited)
	}
	return err
}
