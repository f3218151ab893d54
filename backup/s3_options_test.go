package backup_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/backup"
)

// guardedS3 starts a bucket whose requests pass guard first. guard returns true if it has answered.
func guardedS3(t *testing.T, guard func(w http.ResponseWriter, r *http.Request) bool) string {
	t.Helper()
	s3 := &fakeS3{objects: map[string][]byte{}, get: func(w http.ResponseWriter, object []byte) {
		w.Header().Set("Content-Length", strconv.Itoa(len(object)))
		_, _ = w.Write(object)
	}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !guard(w, r) {
			s3.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func refuse(w http.ResponseWriter, status int, code, message string) bool {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
	return true
}

func withKey(endpoint string) *backup.S3 {
	return &backup.S3{Endpoint: endpoint, Bucket: "bucket", AccessKeyID: "tester", SecretKey: new("secret-of-the-test")}
}

func backedUp(t *testing.T, target backup.Target) *backup.Target {
	t.Helper()
	v := firstAttempt(t, target)
	if v.LastBackup == nil {
		t.Fatalf("the backup failed: %+v", v.LastFailure)
	}
	return v
}

// TestTargets_Region checks that a target without a region takes the one that the server names.
func TestTargets_Region(t *testing.T) {
	backedUp(t, backup.Target{S3: withKey(guardedS3(t, func(w http.ResponseWriter, r *http.Request) bool {
		return !strings.Contains(r.Header.Get("Authorization"), "/eu-central-1/") &&
			refuse(w, 400, "AuthorizationHeaderMalformed", "The region is wrong; expecting 'eu-central-1'")
	}))})
}

// TestTargets_DeleteRefused checks that a target says so when its backups pile up.
func TestTargets_DeleteRefused(t *testing.T) {
	endpoint := guardedS3(t, func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Has("list-type") {
			fmt.Fprint(w, "<ListBucketResult><Contents><Key>agentos-clu_a-nightly-20200101T000000Z.backup</Key></Contents></ListBucketResult>")
			return true
		}
		return r.Method == http.MethodDelete && refuse(w, 403, "AccessDenied", "Not with secret-of-the-test.")
	})
	v := backedUp(t, backup.Target{S3: withKey(endpoint), KeepLast: new(1)})
	if why := v.LastBackup.ExpiryFailure; !strings.Contains(why, "AccessDenied") || strings.Contains(why, "secret-of") {
		t.Errorf("the target says %q", why)
	}
}

// TestTargets_Versioned checks that a target says so when its bucket keeps what is deleted.
func TestTargets_Versioned(t *testing.T) {
	for _, versioned := range []bool{true, false} {
		endpoint := guardedS3(t, func(w http.ResponseWriter, r *http.Request) bool {
			switch {
			case r.URL.Query().Has("list-type"):
				fmt.Fprint(w, "<ListBucketResult><Contents><Key>agentos-clu_a-nightly-20200101T000000Z.backup</Key></Contents></ListBucketResult>")
				return true
			case r.Method == http.MethodDelete && versioned:
				w.Header().Set("X-Amz-Delete-Marker", "true")
			}
			return false
		})

		if got := backedUp(t, backup.Target{S3: withKey(endpoint), KeepLast: new(1)}).LastBackup.Versioned; got != versioned {
			t.Errorf("got versioned: %t, want %t", got, versioned)
		}
	}
}

// TestTargets_MarkerStays checks that a target says why the marker of a resolved conflict is still there.
func TestTargets_MarkerStays(t *testing.T) {
	const marker = "agentos-clu_a-conflict.json"
	endpoint := guardedS3(t, func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Query().Has("list-type"):
			fmt.Fprint(w, "<ListBucketResult><Contents><Key>"+marker+"</Key></Contents>"+
				"<Contents><Key>agentos-clu_a-nightly-20200101T000000Z.backup</Key></Contents></ListBucketResult>")
			return true
		case r.Method != http.MethodDelete && strings.HasSuffix(r.URL.Path, marker):
			w.Header().Set("ETag", `"1"`)
			http.ServeContent(w, r, marker, time.Now(), strings.NewReader(`{"target":"nightly"}`))
			return true
		}
		return r.Method == http.MethodDelete && refuse(w, 403, "AccessDenied", "No deletions.")
	})

	got := backedUp(t, backup.Target{S3: withKey(endpoint), KeepLast: new(1)}).LastBackup.ExpiryFailure

	for _, want := range []string{"has reported a conflict", "delete " + marker + " yourself", "AccessDenied"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// TestTargets_Credentials checks each source of temporary keys, and server-side encryption.
func TestTargets_Credentials(t *testing.T) {
	var encrypted atomic.Int64
	endpoint := guardedS3(t, func(w http.ResponseWriter, r *http.Request) bool {
		if path.Base(r.URL.Path) == "sts" && r.PostFormValue("WebIdentityToken") == "the-identity" {
			fmt.Fprint(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
				<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>tester</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
				<SessionToken>the-session</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration></Credentials>
				</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
			return true
		}
		if r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") == "the-kms-key" {
			encrypted.Add(1)
		}
		return r.Header.Get("X-Amz-Security-Token") != "the-session" && refuse(w, 403, "InvalidToken", "No.")
	})
	for _, name := range []string{"AWS_SHARED_CREDENTIALS_FILE", "AWS_WEB_IDENTITY_TOKEN_FILE"} {
		t.Setenv(name, "")
	}

	temporary := withKey(endpoint)
	temporary.SessionToken, temporary.Encryption, temporary.KMSKeyID = new("the-session"), backup.EncryptKMS, "the-kms-key"
	shown, _ := json.Marshal(backedUp(t, backup.Target{S3: temporary}))
	if strings.Contains(string(shown), "token") || encrypted.Load() == 0 {
		t.Errorf("%d encrypted objects, and the target is shown as %s", encrypted.Load(), shown)
	}

	t.Setenv("AWS_ACCESS_KEY_ID", "tester")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "s")
	t.Setenv("AWS_SESSION_TOKEN", "the-session")
	backedUp(t, backup.Target{S3: &backup.S3{Endpoint: endpoint, Bucket: "bucket", Credentials: backup.FromEnvironment}})
	if v := firstAttempt(t, backup.Target{S3: withKey(endpoint)}); v.LastFailure == nil {
		t.Error("a target with a key of its own has used the environment's")
	}

	byIdentity := backup.Target{S3: &backup.S3{Endpoint: endpoint, Bucket: "bucket", Credentials: backup.FromWebIdentity}}
	if f := firstAttempt(t, byIdentity).LastFailure; f == nil || !strings.Contains(f.Reason, "AWS_WEB_IDENTITY_TOKEN_FILE") {
		t.Errorf("without a token: %+v", f)
	}
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("the-identity\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", file)
	t.Setenv("AWS_ROLE_ARN", "arn:aws:iam::1:role/backups")
	t.Setenv("AWS_ENDPOINT_URL_STS", endpoint+"/sts")
	backedUp(t, byIdentity)
}
