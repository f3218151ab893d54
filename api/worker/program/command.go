package program

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/internal/textfile"
)

// Limits of what is read from a program, in bytes.
const (
	maxOutput = 1 << 20
	maxErrors = 2 << 10
)

// killAfter is how long a program may go on after it was asked to end.
const killAfter = 5 * time.Second

// newCommand returns a command in a process group of its own, so that a signal for the worker doesn't reach it: the worker lets it finish.
func newCommand(ctx context.Context, words []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = killAfter
	return cmd
}

// Each returns a function that makes each call by starting a program. The program reads the call's input from its standard input, as JSON, and
// writes its output to its standard output; what isn't JSON is taken as a text. If its exit code isn't 0, the call has failed, and the model
// reads what the program wrote to its standard error. AGENTOS_TOOL_ID, AGENTOS_RUN_ID and AGENTOS_IDEMPOTENCY_KEY are in its environment; the
// last stays the same if a model repeats a call that may have had its effect. AGENTOS_CALLER has the caller as JSON, if the tool is told it.
func Each(words []string) func(context.Context, client.FetchedCall) (json.RawMessage, error) {
	return func(ctx context.Context, c client.FetchedCall) (json.RawMessage, error) {
		cmd := newCommand(ctx, words)
		output, failure := &limited{most: maxOutput}, &tail{most: maxErrors}
		cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(append(bytes.TrimSpace(c.Input), '\n')), output, failure
		cmd.Env = append(os.Environ(), "AGENTOS_TOOL_ID="+c.ToolID, "AGENTOS_RUN_ID="+c.RunID, "AGENTOS_IDEMPOTENCY_KEY="+c.IdempotencyKey)
		cmd.Env = slices.DeleteFunc(cmd.Env, func(v string) bool { return strings.HasPrefix(v, "AGENTOS_CALLER=") })
		if c.Caller != nil {
			cmd.Env = append(cmd.Env, "AGENTOS_CALLER="+string(rawjson.MustMarshal(c.Caller)))
		}
		if err := cmd.Start(); err != nil {
			return nil, &client.CallError{Code: "dependency_unavailable", Message: fmt.Sprintf("The program could not be started: %v", err)}
		}
		err := cmd.Wait()
		switch exit, ended := errors.AsType[*exec.ExitError](err); {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case ended && exit.ExitCode() >= 0:
			return nil, &client.CallError{Message: failure.say(fmt.Sprintf("The program ended with exit code %d.", exit.ExitCode()))}
		case err != nil:
			return nil, &client.CallError{Code: "outcome_unknown", Message: failure.say(fmt.Sprintf("The program was stopped: %v.", err))}
		case output.cut:
			return nil, &client.CallError{Message: fmt.Sprintf("The program's output exceeds %d bytes.", maxOutput)}
		}
		return decodeOutput(output.b)
	}
}

// decodeOutput returns the output of a call, given all that its program has printed.
func decodeOutput(printed []byte) (json.RawMessage, error) {
	text, isText := textfile.DecodeOutput(printed, "")
	text = bytes.TrimSpace(text)
	switch {
	case !isText:
		text = []byte(textfile.UnreadableOutput)
	case len(text) == 0:
		return json.RawMessage("null"), nil
	case json.Valid(text):
		return text, nil
	}
	return json.Marshal(string(text))
}

// limited keeps the beginning of what is written to it.
type limited struct {
	most int
	b    []byte
	cut  bool
}

// Write implements io.Writer.
func (l *limited) Write(p []byte) (int, error) {
	kept := p[:min(len(p), l.most-len(l.b))]
	l.b = append(l.b, kept...)
	l.cut = l.cut || len(kept) < len(p)
	return len(p), nil
}

// tail keeps the end of what is written to it.
type tail struct {
	most int
	mu   sync.Mutex
	b    []byte
}

// Write implements io.Writer.
func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.b = append(t.b, p...)
	if over := len(t.b) - t.most; over > 0 {
		for rest := utf8.UTFMax - 1; rest > 0 && !utf8.RuneStart(t.b[over]); rest-- { // of a divided character
			over++
		}
		t.b = append(t.b[:0], t.b[over:]...)
	}
	return len(p), nil
}

// say returns what a program wrote last, after what happened to it.
func (t *tail) say(what string) string {
	t.mu.Lock()
	defer t.mu.Unlock()

	text, _ := textfile.DecodeOutput(t.b, "")
	return strings.TrimSpace(what + " " + strings.TrimSpace(string(text)))
}

// Words splits a command line into the program and its arguments. It knows quotes and backslashes, as a shell does, and nothing else: no
// variables, patterns or pipes.
func Words(line string) ([]string, error) {
	var words []string
	var word strings.Builder
	var quote rune
	begun, escaped := false, false
	for _, r := range line {
		switch {
		case escaped:
			word.WriteRune(r)
			escaped = false
		case r == '\\' && quote != '\'':
			escaped, begun = true, true
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '"' || r == '\'':
			quote, begun = r, true
		case r == ' ' || r == '\t' || r == '\n':
			if begun {
				words = append(words, word.String())
				word.Reset()
				begun = false
			}
		default:
			word.WriteRune(r)
			begun = true
		}
	}
	if begun {
		words = append(words, word.String())
	}
	switch {
	case quote != 0 || escaped:
		return nil, errors.New("unterminated quote or trailing backslash")
	case len(words) == 0 || words[0] == "":
		return nil, errors.New("the command is empty")
	}
	return words, nil
}
