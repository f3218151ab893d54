package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
)

// spool keeps JSON values that have to be printed later. Beyond heldOutput, they go to a temporary file.
type spool struct {
	file *os.File // the older values; nil while there are few
	held []byte
}

func (s *spool) add(values []json.RawMessage) (err error) {
	s.held, err = AppendLines(s.held, values...)
	if err != nil || len(s.held) < heldOutput {
		return err
	}

	if s.file == nil {
		s.file, err = os.CreateTemp("", "agentos-list-")
		if err != nil {
			return fmt.Errorf("failed to buffer a long list: %w", err)
		}
		_ = os.Remove(s.file.Name()) // so that a killed command leaves nothing behind
	}

	_, err = s.file.Write(s.held)
	s.held = s.held[:0]
	return err
}

// each passes the values to use, in order.
func (s *spool) each(use func(...json.RawMessage) error) error {
	var all io.Reader = bytes.NewReader(s.held)
	if s.file != nil {
		if _, err := s.file.Seek(0, io.SeekStart); err != nil {
			return err
		}
		all = io.MultiReader(s.file, all)
	}

	for values := json.NewDecoder(all); ; {
		var value json.RawMessage
		err := values.Decode(&value)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil {
			err = use(value)
		}
		if err != nil {
			return err
		}
	}
}

func (s *spool) close() {
	if s.file != nil {
		_ = s.file.Close()
		_ = os.Remove(s.file.Name()) // some systems don't remove an open file
	}
}
