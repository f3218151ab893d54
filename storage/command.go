package storage

import (
	"context"
	"encoding/json"
	"fmt"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

// AnswerTTL is how long the response to a command with an ID is saved, so that a retry gets the same response.
const AnswerTTL = 10 * time.Minute

// Command is a request to the store's writer for one change.
type Command struct {
	// Kind is the name under which the command was registered with Define.
	Kind string
	// ID, if set, makes the command idempotent: once it has succeeded, repeating it within AnswerTTL returns the first result.
	// Commands that are idempotent by themselves leave it empty.
	ID string
	// Args is the argument of the evaluation function. Encode serializes it if the leader is another node.
	Args any
}

// Registry maps command kinds to their evaluation functions. It is filled during start-up and read-only afterwards.
type Registry struct {
	kinds    map[string]definition
	declared []any
	memos    memoMap // see Memo
}

type definition struct {
	eval         func(Tx, any) (any, error)
	decodeArgs   func([]byte) (any, error)
	decodeResult func([]byte) (any, error)
}

// NewRegistry returns an empty registry.
func NewRegistry() *Registry {
	return &Registry{kinds: make(map[string]definition), memos: newMemoMap()}
}

// Declare adds a description of what the commands store. The store itself doesn't interpret it.
func (reg *Registry) Declare(description any) { reg.declared = append(reg.declared, description) }

// Declared returns the descriptions of type T, in the order in which they were declared.
func Declared[T any](reg *Registry) (all []T) {
	for _, d := range reg.declared {
		if v, ok := d.(T); ok {
			all = append(all, v)
		}
	}
	return all
}

// Call is a typed handle for sending one kind of command.
type Call[A, R any] struct{ kind string }

// Define registers a kind of command in reg. eval must depend only on tx and args, must not retain either, and must not block.
// Its result may be shared between callers and must never be modified. A and R must survive a round trip through encoding/json.
// Define panics if kind is already registered, which is a programming error.
func Define[A, R any](reg *Registry, kind string, eval func(tx Tx, args A) (R, error)) Call[A, R] {
	if _, twice := reg.kinds[kind]; twice {
		panic("storage: command defined twice: " + kind)
	}
	reg.kinds[kind] = definition{
		eval:         func(tx Tx, args any) (any, error) { return eval(tx, args.(A)) },
		decodeArgs:   decode[A],
		decodeResult: decode[R],
	}
	return Call[A, R]{kind: kind}
}

func decode[T any](b []byte) (any, error) {
	var v T
	if err := json.Unmarshal(b, &v); err != nil {
		return nil, err
	}
	return v, nil
}

// Do runs the command on s; see Store.Do. id becomes Command.ID.
func (c Call[A, R]) Do(ctx context.Context, s Store, id string, args A) (R, uint64, error) {
	v, index, err := s.Do(ctx, Command{Kind: c.kind, ID: id, Args: args})
	if err != nil {
		var none R
		return none, index, err
	}
	return v.(R), index, nil
}

// Memo returns the one value of type T that all commands of a registry share, which create makes at
// the first call. It is for caches of code that other packages' commands call, and must not
// influence any result.
func Memo[T any](tx Tx, create func() *T) *T {
	g, ok := tx.(*Group)
	if !ok || g.memos == nil {
		return create()
	}
	v, ok := g.memos.Load((*T)(nil))
	if !ok {
		v, _ = g.memos.LoadOrStore((*T)(nil), create())
	}
	return v.(*T)
}

// Encode serializes a command's arguments or result as JSON. Unlike json.Marshal, it does not escape HTML characters, which
// would also alter a json.RawMessage: a forwarded command must be evaluated exactly as if it had been sent to the leader
// directly.
func Encode(v any) ([]byte, error) {
	return rawjson.Marshal(v)
}

// DecodeArgs decodes the arguments of a command forwarded by another node.
func (reg *Registry) DecodeArgs(kind string, b []byte) (any, error) {
	def, ok := reg.kinds[kind]
	if !ok {
		return nil, fault.New(fault.Unavailable, "This node's release does not support the store command %q.",
			kind).With("service", "version")
	}
	return def.decodeArgs(b)
}

// DecodeResult decodes a command's result as returned by the leader.
func (reg *Registry) DecodeResult(kind string, b []byte) (any, error) {
	def, ok := reg.kinds[kind]
	if !ok {
		return nil, fmt.Errorf("storage: unknown command %q", kind)
	}
	return def.decodeResult(b)
}

// answer is the saved response to a command with an ID. It is kept for AnswerTTL.
type answer struct {
	Result  json.RawMessage `json:"result"`
	Expires int64           `json:"expires"` // Unix seconds
}

// Key prefixes of the saved responses: by command ID, and by the second in which they expire.
const (
	answerKeys  = "cmd/id/"
	answerOrder = "cmd/exp/"
)

// Evaluate evaluates cmd on g. If the evaluation fails or panics, g is rolled back. An engine's writer calls it for one command
// at a time.
func (reg *Registry) Evaluate(g *Group, cmd Command) (result any, err error) {
	def, ok := reg.kinds[cmd.Kind]
	if !ok {
		return nil, fault.New(fault.Unavailable, "The leader's release does not support the store command %q.",
			cmd.Kind).With("service", "version")
	}
	g.memos = reg.memos
	mark := g.mark()
	defer func() {
		if p := recover(); p != nil {
			g.rollback(mark)
			result, err = nil, fmt.Errorf("storage: command %s panicked: %v\n%s", cmd.Kind, p, debug.Stack())
		}
	}()
	if cmd.ID != "" {
		if kept, err := g.Get(answerKeys + cmd.ID); err != nil {
			return nil, err
		} else if kept != nil {
			var a answer
			if err := json.Unmarshal(kept, &a); err != nil {
				return nil, fmt.Errorf("storage: failed to decode the stored result of command %s: %w", cmd.ID, err)
			}
			return def.decodeResult(a.Result)
		}
	}
	result, err = def.eval(g, cmd.Args)
	if err == nil && cmd.ID != "" {
		err = keepAnswer(g, cmd.ID, result)
	}
	if err == nil {
		err = g.fault()
	}
	if err != nil {
		g.rollback(mark)
		return nil, err
	}
	return result, nil
}

func keepAnswer(g *Group, id string, result any) error {
	raw, err := Encode(result)
	if err != nil {
		return fmt.Errorf("storage: failed to encode the result of command %s: %w", id, err)
	}
	expires := g.Now().Add(AnswerTTL).Unix()
	kept, err := Encode(answer{Result: raw, Expires: expires})
	if err != nil {
		return err
	}
	g.Set(answerKeys+id, kept)
	g.Set(fmt.Sprintf("%s%012d/%s", answerOrder, expires, id), nil)
	return nil
}

// SweepAnswers is the evaluation function of a command that removes up to limit expired responses. It returns how many it
// removed.
func SweepAnswers(tx Tx, limit int) (int, error) {
	var ids, keys []string
	end := fmt.Sprintf("%s%012d/", answerOrder, tx.Now().Unix())
	err := tx.Scan(Range{From: answerOrder, To: end}, func(key string, _ []byte) bool {
		keys = append(keys, key)
		ids = append(ids, key[min(len(answerOrder)+13, len(key)):])
		return len(keys) < limit
	})
	if err != nil {
		return 0, err
	}
	for i := range keys {
		tx.Delete(keys[i])
		tx.Delete(answerKeys + ids[i])
	}
	return len(keys), nil
}

// Attempt calls do, which is a part of a command's evaluation and writes to tx. If do fails or panics, its writes are undone, and
// the command can go on with the rest. With it, a command that handles many items is not held up by a single one that can't be
// read. tx must be the transaction that the evaluation function received.
func Attempt(tx Tx, do func() error) (err error) {
	g, ok := tx.(*Group)
	if !ok {
		return do()
	}
	if g.failure != nil {
		return g.failure
	}
	before := mark{undo: len(g.undo), bytes: g.bytes}
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("storage: command step panicked: %v\n%s", p, debug.Stack())
		}
		if g.failure != nil { // a refused write is the cause of whatever went wrong after it
			err = g.failure
		}
		if err != nil {
			g.rollback(before)
		}
	}()
	return do()
}

// AnswerKeys is the prefix of the keys that record when saved responses expire. Each key consists of AnswerKeys, the Unix time
// in seconds as twelve digits, a slash and the command's ID. The duty that calls SweepAnswers watches this prefix.
const AnswerKeys = answerOrder

// NextAnswer returns when SweepAnswers will next have something to remove. ok is false if no responses are saved.
func NextAnswer(r Reader) (t time.Time, ok bool, err error) {
	err = r.Scan(Prefix(answerOrder), func(key string, _ []byte) bool {
		if len(key) < len(answerOrder)+12 {
			return true
		}
		s, err := strconv.ParseInt(key[len(answerOrder):len(answerOrder)+12], 10, 64)
		if err != nil {
			return true
		}
		t, ok = time.Unix(s+1, 0).UTC(), true
		return false
	})
	return t, ok, err
}
