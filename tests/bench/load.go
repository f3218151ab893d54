package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// order is the task of a load process, sent as JSON on its standard input.
type order struct {
	Do          string // post, alone, runs, streams, result, turns, chat, flood, refused, fan, idle
	Addr        string
	Also        []string // further nodes: the connections are distributed over all of them
	Path        string   // path of the POST or the stream
	Other       string   // for turns: path of the POST that alternates with Path
	TLS         *proof   // mutual TLS; nil means none
	Key         string
	Keys        []string // for runs: used in turn instead of Key
	Headers     string   // further header lines, each after a line break
	Body        string
	Watch       string // path prefix of a run, for streams
	Connections int
	Seconds     float64
	Pause       time.Duration // after each operation
	Each        int           // if set, each connection stops after this many operations
	MayLose     bool          // for streams: the build is known to lose deltas
	Frames      int           // for fan: expected number of frames
	Publish     int           // for fan: number of frames to publish to the hub once all are watching
}

// result is the result of a load process, sent as JSON on its standard output.
type result struct {
	Took    []time.Duration `json:"took,omitempty"`
	Count   int             `json:"count"`
	Elapsed time.Duration   `json:"elapsed"`
	Errors  int             `json:"errors"`
	First   string          `json:"first_error,omitempty"`
	Partial int             `json:"partial,omitempty"` // for streams: those whose deltas lack a part of the text
	Refused int             `json:"refused,omitempty"` // for flood: the answers with 429
	Turns   [2]legs         `json:"turns"`
}

// loader executes an order in a load process.
type loader struct {
	order
	mu  sync.Mutex
	res result

	turn atomic.Uint64 // of Keys
}

func loadProcess() error {
	debug.SetGCPercent(400)
	var o order
	if err := json.NewDecoder(os.Stdin).Decode(&o); err != nil {
		return err
	}
	l := &loader{order: o}
	begun := time.Now()
	switch o.Do {
	case "post":
		l.each(l.post)
	case "alone":
		l.each(l.alone)
	case "runs":
		l.each(l.complete)
	case "streams":
		l.each(l.streamed)
	case "result":
		l.each(l.result)
	case "turns":
		l.each(l.turns)
	case "chat":
		l.each(l.chat)
	case "flood":
		l.each(l.flood)
	case "refused":
		l.each(l.refused)
	case "fan":
		begun = l.fan()
	case "idle":
		return l.idle()
	default:
		return fmt.Errorf("no such load: %q", o.Do)
	}
	l.res.Elapsed = time.Since(begun)
	return json.NewEncoder(os.Stdout).Encode(l.res)
}

// each calls once repeatedly on every connection until the time is up, and records how long each call took.
func (l *loader) each(once func(*conn) (time.Duration, error)) {
	until := time.Now().Add(time.Duration(l.Seconds * float64(time.Second)))
	var wg sync.WaitGroup
	addrs := append([]string{l.Addr}, l.Also...)
	for i := range l.Connections {
		wg.Go(func() {
			c := &conn{addr: addrs[i%len(addrs)], proof: l.TLS, headers: l.Headers}
			defer c.close()
			took := make([]time.Duration, 0, 1<<12)
			var errs []error
			for time.Now().Before(until) && len(errs) < 100 && (l.Each == 0 || len(took) < l.Each) {
				d, err := once(c)
				if err != nil {
					errs = append(errs, err)
					continue
				}
				took = append(took, d)
				time.Sleep(l.Pause)
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			l.res.Took = append(l.res.Took, took...)
			l.res.Count += len(took)
			l.res.Errors += len(errs)
			if len(errs) > 0 && l.res.First == "" {
				l.res.First = errs[0].Error()
			}
		})
	}
	wg.Wait()
}

// saltedBody returns the order's body with a new value for saltMark, so that no cache knows the body.
func (l *loader) saltedBody() []byte {
	salt := strconv.AppendInt(nil, time.Now().UnixNano(), 36)
	return bytes.ReplaceAll([]byte(l.Body), []byte(saltMark), salt)
}

// post sends one POST and reads the response.
func (l *loader) post(c *conn) (time.Duration, error) {
	begun := time.Now()
	status, body, err := c.do("POST", l.Path, l.Key, []byte(l.Body))
	took := time.Since(begun)
	if err == nil && status >= 300 {
		err = fmt.Errorf("status %d: %s", status, body)
	}
	return took, err
}

// create creates a run and returns its ID and the latency of the request.
func (l *loader) create(c *conn, path string) (string, time.Duration, error) {
	begun := time.Now()
	status, body, err := c.do("POST", path, l.Key, []byte(l.Body))
	took := time.Since(begun)
	if err != nil {
		return "", took, err
	}
	id := field(body, `"run_id":"`)
	if status != 201 || id == "" {
		return "", took, fmt.Errorf("create: status %d: %s", status, body)
	}
	return id, took, nil
}

// alone measures a create on an otherwise idle node: it follows each run to its end before the next create, without counting
// that time.
func (l *loader) alone(c *conn) (time.Duration, error) {
	id, took, err := l.create(c, l.Path)
	if err == nil {
		viewer := &conn{addr: c.addr}
		_, err = viewer.follow(l.Watch+id+"/events", l.Key, nil)
	}
	return took, err
}

// complete measures a complete run, from sending the create request to receiving the final event.
func (l *loader) complete(c *conn) (time.Duration, error) {
	if n := uint64(len(l.Keys)); n > 0 {
		key := l.Keys[l.turn.Add(1)%n]
		l = &loader{order: l.order}
		l.Key = key
	}
	begun := time.Now()
	id, _, err := l.create(c, l.Path)
	if err == nil {
		_, err = c.follow(l.Watch+id+"/events", l.Key, nil)
	}
	return time.Since(begun), err
}

func field(body []byte, name string) string {
	_, rest, ok := bytes.Cut(body, []byte(name))
	if !ok {
		return ""
	}
	value, _, _ := bytes.Cut(rest, []byte{'"'})
	return string(value)
}

// fan opens many watchers of one log, and returns when the first frame arrived that was not there from the start. It sets Count
// to the number of frames delivered.
func (l *loader) fan() time.Time {
	var watching, wg sync.WaitGroup
	watching.Add(l.Connections)
	var first sync.Once
	begun := time.Now()
	for range l.Connections {
		wg.Go(func() {
			c := &conn{addr: l.Addr}
			ready, last := false, 0
			frames, err := c.follow(l.Path, l.Key, func(n int) {
				if !ready {
					ready = true
					watching.Done()
				}
				if n > 5 && last <= 5 { // more than a waiting run already has
					first.Do(func() { begun = time.Now() })
				}
				last = n
			})
			if !ready {
				watching.Done()
			}
			l.mu.Lock()
			defer l.mu.Unlock()
			l.res.Count += frames
			if err != nil && !(l.Publish > 0 && frames == l.Frames) { // the hub sends no final event
				l.res.Errors++
				l.res.First = err.Error()
			}
			if l.Frames > 0 && frames != l.Frames {
				l.res.Errors++
				l.res.First = fmt.Sprintf("%d frames of %d", frames, l.Frames)
			}
		})
	}
	watching.Wait()
	if l.Publish > 0 {
		l.publish()
	}
	wg.Wait()
	return begun
}

// publish is the hub's only writer. It sends one POST per frame, as a run's journal is written event by event.
func (l *loader) publish() {
	c := &conn{addr: l.Addr}
	defer c.close()
	for i := range l.Publish {
		path := l.Path
		if i == l.Publish-1 {
			path += "?final=1"
		}
		if _, _, err := c.do("POST", path, "", []byte(l.Body)); err != nil {
			l.mu.Lock()
			l.res.Errors++
			l.res.First = err.Error()
			l.mu.Unlock()
			return
		}
	}
}

// idle opens streams and keeps them open until standard input is closed.
func (l *loader) idle() error {
	conns := make([]*conn, l.Connections)
	for i := range conns {
		conns[i] = &conn{addr: l.Addr}
		if err := conns[i].send("GET", l.Path, l.Key, nil); err != nil {
			return err
		}
		status, _, _, err := conns[i].head()
		if err != nil || status != 200 {
			return errors.Join(err, errors.New("status "+strconv.Itoa(status)))
		}
	}
	fmt.Println(`{}`)
	_, _ = io.Copy(io.Discard, os.Stdin)
	for _, c := range conns {
		c.close()
	}
	return nil
}
