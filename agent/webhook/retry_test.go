package webhook_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestWebhook_RetryAfter checks that neither a retry nor a later event precedes the time that the
// receiver has named.
func TestWebhook_RetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, func(n int) (int, error) {
			if n == 1 {
				return http.StatusTooManyRequests, nil
			}
			return http.StatusNoContent, nil
		})
		w.header = http.Header{"Retry-After": {"60"}}
		w.tell("completed")
		synctest.Wait()
		w.tell("failed")
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if len(w.at) != 3 || w.at[1].Sub(w.at[0]) < time.Minute {
			t.Errorf("requests at %v", w.at)
		}
	})
}

// TestWebhook_UnknownCertificate checks that the tenant learns what is wrong with its receiver.
func TestWebhook_UnknownCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, func(int) (int, error) {
			return 0, &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}
		})
		w.tell("completed")
		synctest.Wait()
		if d, _ := w.last(); len(d.Attempts) != 1 || !strings.Contains(d.Attempts[0].Error, "the certificate is signed by an unknown authority") {
			t.Errorf("%+v", d.Attempts)
		}
	})
}
