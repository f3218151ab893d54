package monitoring_test

import (
	"io"
	"log"
	"mime/multipart"
	"net"
	"net/mail"
	"regexp"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/nexixai/agentos/tests/form"
)

// letter is a mail that has arrived.
type letter struct{ subject, html string }

// mailServer is a mail server without STARTTLS that accepts everything.
type mailServer struct {
	addr    string
	letters chan letter
}

func newMailServer(t *testing.T) *mailServer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := &mailServer{addr: l.Addr().String(), letters: make(chan letter, 100)}
	s := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return session{m}, nil }))
	s.Domain, s.ErrorLog = "localhost", log.New(io.Discard, "", 0)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = s.Serve(l) // ends with an error when it is closed
	}()
	t.Cleanup(func() {
		_ = s.Close()
		_ = l.Close() // s doesn't know the listener if Serve hasn't started yet
		<-done
	})
	return m
}

type session struct{ m *mailServer }

func (session) Mail(string, *smtp.MailOptions) error { return nil }
func (session) Rcpt(string, *smtp.RcptOptions) error { return nil }
func (session) Reset()                               {}
func (session) Logout() error                        { return nil }

// Data implements smtp.Session.
func (s session) Data(r io.Reader) error {
	m, err := mail.ReadMessage(r)
	if err != nil {
		return err
	}
	boundary := regexp.MustCompile(`boundary="?([^";]+)`).FindStringSubmatch(m.Header.Get("Content-Type"))
	if boundary == nil {
		return io.ErrUnexpectedEOF
	}
	part, err := multipart.NewReader(m.Body, boundary[1]).NextPart()
	if err != nil {
		return err
	}
	text, err := io.ReadAll(part)
	s.m.letters <- letter{m.Header.Get("Subject"), string(text)}
	return err
}

// await returns the first letter whose subject matches.
func (m *mailServer) await(t *testing.T, subject string) letter {
	t.Helper()
	patience := bound
	if form.Long() {
		patience = 5 * time.Minute
	}
	late := time.After(patience)
	for {
		select {
		case l := <-m.letters:
			if regexp.MustCompile(subject).MatchString(l.subject) {
				return l
			}
			t.Logf("another mail: %s", l.subject)
		case <-late:
			t.Fatalf("no mail %q has arrived", subject)
		}
	}
}
