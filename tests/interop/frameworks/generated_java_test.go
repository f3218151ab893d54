package frameworks_test

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	generatorVersion = "7.27.0"
	generatorSHA256  = "db9c4b738727698748746144394cb7ee96512fe50166555baaeeca9311ee1dba"
)

// javaLibraries returns what the generated pom.xml needs to compile and run a client.
func javaLibraries() []string {
	return []string{
		"com.google.code.findbugs:jsr305:3.0.2",
		"com.google.code.gson:gson:2.10.1",
		"com.squareup.okhttp3:logging-interceptor:4.12.0",
		"com.squareup.okhttp3:okhttp:4.12.0",
		"com.squareup.okio:okio-jvm:3.6.0",
		"io.gsonfire:gson-fire:1.9.0",
		"jakarta.annotation:jakarta.annotation-api:1.3.5",
		"jakarta.ws.rs:jakarta.ws.rs-api:2.1.6",
		"org.apache.commons:commons-lang3:3.18.0",
		"org.jetbrains.kotlin:kotlin-stdlib:1.8.21",
		"org.openapitools:jackson-databind-nullable:0.2.13",
	}
}

// TestGeneratedJava generates clients from the served OpenAPI documents with openapi-generator's defaults.
// They change a grant, forward a run under it and call a model, and must not erase what they don't set.
func TestGeneratedJava(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	java := installJava(t)
	m := openMarketWith(t, "")
	if m == nil {
		return
	}

	t.Run("federation", func(t *testing.T) {
		globex := m.Org(t, "globex")
		admin := harness.NewClient(globex.Nodes[0].APIURL, globex.Key(t, "", "platform_admin"))
		const exports = `{"exports":[{"tenant_id":"tnt_demo","local_tenant_id":"tnt_demo","scopes":%s,"journal":"withheld",` +
			`"max_data_classification":"confidential",` +
			`"quotas":{"max_concurrent_runs":%d,"max_run_cost_usd":2,"budget":{"max_cost_usd":50,"window":"month"}}}]}`

		const path = "/v1/federation/peerings/acme"
		stored := func() string { return fmt.Sprint(admin.Want(t, 200, "GET", path, nil).At("peering.exports")) }
		const scopes = `["runs:create","runs:read","runs:cancel","runs:forward","agents:read","models:invoke","events:read"]`
		admin.Want(t, 200, "PUT", path+"/exports", harness.JSON(exports, scopes, 7))
		want := stored()
		admin.Want(t, 200, "PUT", path+"/exports", harness.JSON(exports, scopes, 3))

		java.run(t, admin, "federation", "Federation", "agents null, unset null\n", "AGENTOS_ADMIN_KEY="+admin.Key)
		if got := stored(); got != want {
			t.Errorf("got the grants %s, want %s", got, want)
		}
	})

	t.Run("stack-b", func(t *testing.T) { java.run(t, m.buyer, "stack-b", "StackB", "hi\n") })

	t.Run("stack-a", func(t *testing.T) {
		admin := m.Admin(t)
		vendor := vendors.Start(t, "openai")
		admin.Want(t, 201, "PUT", "/v1/admin/backends/vendor",
			harness.JSON(`{"backend":{"kind":"openai","url":%q,"key":%q,"headers":{"X-Team":"blue"}}}`, vendor.URL, vendor.Key))
		admin.Want(t, 200, "PATCH", "/v1/admin/tenants/tnt_demo", `{"tenant_update":{"entitlements":{"model_tiers_allowed":["fast"]}}}`)

		const want = "globex says far\nheaders [X-Team]\ntools [tool.echo], tiers [fast]\n"
		java.run(t, m.buyer, "stack-a", "StackA", want,
			"AGENTOS_ADMIN_KEY="+admin.Key, "BACKEND_URL="+vendor.URL, "BACKEND_KEY="+vendor.Key)
	})
}

// javaTools has the path of the generator, and the class path of its clients' libraries.
type javaTools struct{ generator, libraries string }

// installJava downloads what the user's cache directory lacks, so call it before InNamespace.
func installJava(t *testing.T) javaTools {
	harness.Needs(t, "java", "javac")
	generator := mavenArtifact(t, "org.openapitools:openapi-generator-cli:"+generatorVersion)
	content, err := os.ReadFile(generator)
	if got := fmt.Sprintf("%x", sha256.Sum256(content)); err != nil || got != generatorSHA256 {
		t.Fatalf("%s: got the SHA-256 %s and the error %v, want %s; delete the file", generator, got, err, generatorSHA256)
	}

	var libraries []string
	for _, coordinates := range javaLibraries() {
		libraries = append(libraries, mavenArtifact(t, coordinates))
	}
	return javaTools{generator, strings.Join(libraries, ":")}
}

// mavenArtifact returns the path of the jar with the coordinates GROUP:NAME:VERSION.
func mavenArtifact(t *testing.T, coordinates string) string {
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}

	dir := filepath.Join(cache, "agentos-tests", "java")
	path := filepath.Join(dir, strings.Join(strings.Split(coordinates, ":")[1:], "-")+".jar")
	if _, err := os.Stat(path); err != nil {
		harness.Needs(t, "mvn")
		mustRun(t, t.TempDir(), "mvn", "-q", "-B", "dependency:copy", "-DoutputDirectory="+dir, "-Dartifact="+coordinates)
	}
	return path
}

// run generates a client from a document that c's node serves, compiles all of it with a program of the
// directory java, and checks what that prints.
func (j javaTools) run(t *testing.T, c *harness.Client, document, program, want string, env ...string) {
	dir := t.TempDir()
	served := c.Want(t, 200, "GET", "/openapi/"+document+".yaml", nil)
	if err := os.WriteFile(filepath.Join(dir, "openapi.yaml"), served.Body, 0o600); err != nil {
		t.Fatal(err)
	}

	const quickStart = "-XX:TieredStopAtLevel=1"
	clean := cleanEnvironment(t, slices.Concat(env, []string{"AGENTOS_URL=" + c.Base, "AGENTOS_KEY=" + c.Key})...)
	command := func(argv ...string) string { return mustRun(t, dir, slices.Concat(clean, argv)...) }
	command("java", quickStart, "-jar", j.generator, "generate", "-g", "java", "-i", "openapi.yaml", "-o", "client")

	source, err := filepath.Abs(filepath.Join("java", program+".java"))
	if err != nil {
		t.Fatal(err)
	}
	compile := []string{"javac", "-J" + quickStart, "-encoding", "UTF-8", "-cp", j.libraries, "-d", "classes", source}
	command(append(compile, javaSources(t, filepath.Join(dir, "client", "src", "main"))...)...)

	if got := command("java", quickStart, "-cp", "classes:"+j.libraries, program); got != want {
		t.Errorf("%s: got %q, want %q", program, got, want)
	}
}

func javaSources(t *testing.T, dir string) (paths []string) {
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".java" {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// mustRun runs a command that must succeed, and returns its output.
func mustRun(t *testing.T, dir string, argv ...string) string {
	t.Helper()
	out := harness.Command(t, 5*time.Minute, dir, nil, argv...)
	if out.Code != 0 {
		t.Fatalf("got the exit code %d, want 0\n%.2000s\n%.6000s", out.Code, out.Stdout, out.Stderr)
	}
	return out.Stdout
}
