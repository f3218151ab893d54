package tunnel

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"

	"github.com/nexixai/agentos/internal/strictjson"
)

// Protocol is the ALPN name of a tunnel at the federation listener.
const Protocol = "agentos-tunnel/1"

// maxMessage limits the messages that precede a tunnel or a borrowed stream, in bytes.
const maxMessage = 1 << 10

// hello opens a tunnel. A restored copy of a cluster has the same CA, so both ids are compared.
type hello struct {
	From string `json:"from_cluster_id"`
	To   string `json:"to_cluster_id"`
	// InstanceID is that of the caller's process. It is optional.
	InstanceID string `json:"instance_id,omitempty"`
}

// memberRequest is what one member sends to another.
type memberRequest struct {
	PeeringID string `json:"peering_id"`
	// Opened announces a new tunnel; otherwise the caller wants to borrow a stream.
	Opened bool `json:"opened,omitempty"`
}

// reply answers a hello or a request to borrow.
type reply struct {
	// Refused is the reason of a refusal, or "".
	Refused string `json:"refused,omitempty"`
}

// writeMessage writes v as JSON, preceded by its length in two bytes.
func writeMessage(w io.Writer, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(body))), body...))
	return err
}

// readMessage reads what writeMessage has written, and nothing beyond it.
func readMessage(r io.Reader, v any) error {
	var size uint16
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return err
	}
	if size > maxMessage {
		return fmt.Errorf("tunnel message of %d bytes exceeds the limit of %d bytes", size, maxMessage)
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return err
	}
	return strictjson.Decode(body, v)
}

// ask sends a request, and returns the reason if it is refused.
func ask(conn io.ReadWriter, request any) (refused string, err error) {
	var answer reply
	if err = writeMessage(conn, request); err == nil {
		err = readMessage(conn, &answer)
	}
	return answer.Refused, err
}
