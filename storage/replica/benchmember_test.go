package replica_test

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/replica"
)

// The benchmark (tests/bench) uses this test binary to run a member of a cluster, of ours or of bare raft, in a separate
// process. It reads one command per line from standard input and answers each with one line, until its input ends.

// benchRequest is a command. Exactly one field is set.
type benchRequest struct {
	Open *benchOpen
	Add  *benchAdd
	Load *benchLoad
}

type benchOpen struct {
	Bare      bool
	Dir, ID   string
	Bootstrap bool
	// Cert and Key are DER-encoded and authenticate the members to each other. Without them, the member is alone and doesn't
	// listen.
	Cert, Key []byte
}

type benchAdd struct{ ID, Address string }

type benchLoad struct {
	Callers int
	Seconds float64
}

type benchResponse struct {
	Address string        `json:",omitempty"`
	Count   int           `json:",omitempty"`
	Elapsed time.Duration `json:",omitempty"`
	P50     time.Duration `json:",omitempty"`
	Error   string        `json:",omitempty"`
}

// benchMember is a member of either kind of cluster.
type benchMember interface {
	add(id, address string) error
	put(key, value string) error
	close() error
}

type ourMember struct {
	s   *replica.Store
	set storage.Call[putArgs, struct{}]
}

func (m ourMember) add(id, address string) error {
	return m.s.AddVoter(context.Background(), id, address)
}

func (m ourMember) put(key, value string) error {
	_, _, err := m.set.Do(context.Background(), m.s, "", putArgs{key, value})
	return err
}

func (m ourMember) close() error { return m.s.Close() }

type bareMember struct{ *replica.Bare }

func (m bareMember) add(id, address string) error { return m.AddVoter(id, address) }
func (m bareMember) put(key, value string) error  { return m.Do([]byte(key + value)) }
func (m bareMember) close() error                 { return m.Close() }

func openBenchMember(o benchOpen) (m benchMember, address string, err error) {
	reg := storage.NewRegistry()
	set := storage.Define(reg, "put", func(tx storage.Tx, a putArgs) (struct{}, error) {
		tx.Set(a.Key, []byte(a.Value))
		return struct{}{}, nil
	})
	ro := replica.Options{Dir: o.Dir, ServerID: o.ID, ClusterID: "bench", Registry: reg, Bootstrap: o.Bootstrap}
	ro.Fatal = func(err error) { panic(err) }
	if o.Cert != nil {
		s, err := newTLSStream(o.Cert, o.Key)
		if err != nil {
			return nil, "", err
		}
		ro.Stream, address = s, s.Addr().String()
	}
	if o.Bare {
		b, err := replica.OpenBare(ro)
		if err == nil && o.Bootstrap {
			err = b.Lead()
		}
		return bareMember{b}, address, err
	}
	s, err := replica.Open(ro)
	if err != nil {
		return nil, "", err
	}
	if err := s.Start(context.Background()); err != nil {
		return nil, "", err
	}
	if o.Bootstrap {
		err = s.Ready(context.Background())
	}
	return ourMember{s, set}, address, err
}

// run starts callers that write small values, each waiting for its response before the next, and measures them.
func (o benchLoad) run(m benchMember) (a benchResponse, err error) {
	value := strings.Repeat("v", 100)
	until := time.Now().Add(time.Duration(o.Seconds * float64(time.Second)))
	began := time.Now()
	var mu sync.Mutex
	var took []time.Duration
	var wg sync.WaitGroup
	for w := range o.Callers {
		wg.Go(func() {
			var mine []time.Duration
			for i := 0; i == 0 || time.Now().Before(until); i++ {
				asked := time.Now()
				if failed := m.put(fmt.Sprintf("bench/%d/%d/%d", began.UnixNano(), w, i), value); failed != nil {
					mu.Lock()
					err = errors.Join(err, failed)
					mu.Unlock()
					return
				}
				mine = append(mine, time.Since(asked))
			}
			mu.Lock()
			took = append(took, mine...)
			mu.Unlock()
		})
	}
	wg.Wait()
	a = benchResponse{Count: len(took), Elapsed: time.Since(began)}
	if slices.Sort(took); len(took) > 0 {
		a.P50 = took[len(took)/2]
	}
	return a, err
}

func childBench() error { return serveBench(os.Stdin, os.Stdout) }

func serveBench(in io.Reader, out io.Writer) (err error) {
	var m benchMember
	defer func() {
		if m != nil {
			err = errors.Join(err, m.close())
		}
	}()
	lines := bufio.NewScanner(in)
	answers := json.NewEncoder(out)
	for lines.Scan() {
		var o benchRequest
		if err := json.Unmarshal(lines.Bytes(), &o); err != nil {
			return err
		}
		var a benchResponse
		var err error
		switch {
		case o.Open != nil && m == nil:
			m, a.Address, err = openBenchMember(*o.Open)
		case o.Add != nil && m != nil:
			err = m.add(o.Add.ID, o.Add.Address)
		case o.Load != nil && m != nil:
			a, err = o.Load.run(m)
		default:
			err = errors.New("a request that makes no sense here")
		}
		if err != nil {
			a.Error = err.Error()
		}
		if err := answers.Encode(a); err != nil {
			return err
		}
	}
	return lines.Err()
}

// tlsStream is a replica.Stream over mutual TLS, like that of a cluster's nodes.
type tlsStream struct {
	net.Listener
	conf *tls.Config
}

func newTLSStream(cert, key []byte) (*tlsStream, error) {
	leaf, err := x509.ParseCertificate(cert)
	if err != nil {
		return nil, err
	}
	private, err := x509.ParseECPrivateKey(key)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AddCert(leaf)
	conf := &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: private}}, RootCAs: pool, ClientCAs: pool,
		ClientAuth: tls.RequireAndVerifyClientCert, ServerName: "member", MinVersion: tls.VersionTLS13,
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", conf)
	return &tlsStream{Listener: l, conf: conf}, err
}

// Dial implements replica.Stream.
func (s *tlsStream) Dial(address string, timeout time.Duration) (net.Conn, error) {
	return tls.DialWithDialer(&net.Dialer{Timeout: timeout}, "tcp", address, s.conf)
}

// TestBenchMember checks that both our store and the baseline can form a cluster and execute commands; otherwise the benchmark would
// have nothing to compare.
func TestBenchMember(t *testing.T) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	sheet := &x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{"member"}, NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	cert, err := x509.CreateCertificate(rand.Reader, sheet, sheet, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	key, err := x509.MarshalECPrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	for _, bare := range []bool{false, true} {
		t.Run(fmt.Sprintf("bare=%v", bare), func(t *testing.T) {
			t.TempDir() // ensures that directories are removed after the members have stopped
			var members []*benchProcess
			for i := range 3 {
				y, id := newBenchProcess(t), fmt.Sprint("n", i)
				a := y.do(benchRequest{Open: &benchOpen{Bare: bare, Dir: t.TempDir(), ID: id, Bootstrap: i == 0, Cert: cert, Key: key}})
				if a.Error != "" {
					t.Fatal(a.Error)
				}
				members = append(members, y)
				if i > 0 {
					doAtLeader(t, members, benchRequest{Add: &benchAdd{id, a.Address}})
				}
			}

			a := doAtLeader(t, members, benchRequest{Load: &benchLoad{Callers: 4, Seconds: 0.05}})
			if a.Count < 4 || a.P50 <= 0 {
				t.Errorf("no commands: %+v", a)
			}
		})
	}
}

// doAtLeader gives the command to each member in turn until one carries it out. These members don't
// forward commands, and a delay can move the leadership at any time.
func doAtLeader(t *testing.T, members []*benchProcess, o benchRequest) benchResponse {
	t.Helper()
	deadline := time.Now().Add(time.Minute)

	for i := 0; ; i++ {
		a := members[i%len(members)].do(o)
		if a.Error == "" {
			return a
		}
		if time.Now().After(deadline) {
			t.Fatalf("no member has carried out the command: %s", a.Error)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// benchProcess is a member that executes commands in this process.
type benchProcess struct {
	t   *testing.T
	in  io.WriteCloser
	out *bufio.Scanner
}

func newBenchProcess(t *testing.T) *benchProcess {
	orders, in := io.Pipe()
	out, answers := io.Pipe()
	done := make(chan error, 1)
	go func() { done <- serveBench(orders, answers) }()
	t.Cleanup(func() {
		_ = in.Close()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return &benchProcess{t, in, bufio.NewScanner(out)}
}

func (y *benchProcess) do(o benchRequest) (a benchResponse) {
	y.t.Helper()
	if err := json.NewEncoder(y.in).Encode(o); err != nil {
		y.t.Fatal(err)
	}
	if !y.out.Scan() {
		y.t.Fatal("no answer")
	}
	if err := json.Unmarshal(y.out.Bytes(), &a); err != nil {
		y.t.Fatalf("%s: %v", y.out.Bytes(), err)
	}
	return a
}
