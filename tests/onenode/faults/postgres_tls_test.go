package faults_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// Anybody can get a certificate that the system trusts, so verify-ca must also check the host name
// unless the URL names the database's own CA.
//
// Requirements: A3.
func TestPostgres_CertificateOfAnotherHost(t *testing.T) {
	t.Parallel()
	db, dir := harness.StartPostgres(t), t.TempDir()

	ca := filepath.Join(dir, "ca.crt")
	must(t, os.WriteFile(ca, db.ServeTLS(t), 0o600)) // for 127.0.0.1, and not for localhost

	urlFile := filepath.Join(dir, "postgres.url")
	url := fmt.Sprintf("postgres://agentos@localhost:%d/postgres?sslmode=verify-ca", db.Port)
	must(t, os.WriteFile(urlFile, []byte(url), 0o600))

	d := harness.Up(t, suite.Binary(t), "SSL_CERT_FILE="+ca, "AGENTOS_POSTGRES_URL_FILE="+urlFile)
	harness.NewTenant(t, d.Admin(t), quotas()).Complete(t, "hello", nil)

	var status harness.Answer
	refused := harness.Poll(time.Minute, 50*time.Millisecond, func() bool {
		status = d.Admin(t).Want(t, 200, "GET", "/v1/admin/cluster", nil)
		return strings.Contains(status.Str("cluster.postgres_copy.last_error.message"), "certificate")
	})
	isCopied := func() bool { return db.Query(t, "SELECT to_regclass('agentos.runs') IS NOT NULL") == "t" }
	if !refused || isCopied() {
		t.Fatalf("got %v, want that the certificate is refused", status.At("cluster.postgres_copy"))
	}

	d.Kill(t)
	must(t, os.WriteFile(urlFile, []byte(url+"&sslrootcert="+ca), 0o600))
	d.Up(t)

	if !harness.Poll(time.Minute, 100*time.Millisecond, isCopied) {
		t.Error("the node doesn't connect with sslrootcert")
	}
}
