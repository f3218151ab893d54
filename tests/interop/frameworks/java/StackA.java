import java.util.List;
import org.openapitools.client.ApiClient;
import org.openapitools.client.api.*;
import org.openapitools.client.model.*;

/** Uses the client of stack-a, and prints what the test compares. */
public class StackA {
    public static void main(String[] args) throws Exception {
        forwardRun(new RunsApi(connect("AGENTOS_KEY")));
        changeBackendKey(new AdminApi(connect("AGENTOS_ADMIN_KEY")));
        changeEntitlement(new AdminApi(connect("AGENTOS_ADMIN_KEY")));
    }

    static void forwardRun(RunsApi runs) throws Exception {
        RunCreate request = new RunCreate().input(new RunCreateInput().text("/say far"));
        Run run = runs.runsCreate("agt_globex_summarizer_v1", request, null, null, null, null, null, null).getRunAnswer().getRun();

        while (run.getCompletedAt() == null) {
            Thread.sleep(100);
            run = runs.runsGet(run.getRunId(), null, null, null, null, null).getRun();
        }
        System.out.println(run.getPlacement().getOrganization() + " says " + run.getOutput().getText());
    }

    static void changeBackendKey(AdminApi admin) throws Exception {
        BackendPutBackend backend = new BackendPutBackend()
            .kind("openai").url(System.getenv("BACKEND_URL")).key(System.getenv("BACKEND_KEY"));

        Backend stored = admin.backendsPut("vendor", new BackendPut().backend(backend), null, null, null, null, null).getBackend();
        System.out.println("headers " + stored.getHeaderNames());
    }

    static void changeEntitlement(AdminApi admin) throws Exception {
        EntitlementsChange change = new EntitlementsChange().toolIdsAllowed(List.of("tool.echo"));
        TenantUpdate update = new TenantUpdate().tenantUpdate(new TenantUpdateTenantUpdate().entitlements(change));

        var stored = admin.tenantsUpdate("tnt_demo", update, null, null, null, null).getTenant().getEntitlements();
        System.out.println("tools " + stored.getToolIdsAllowed() + ", tiers " + stored.getModelTiersAllowed());
    }

    static ApiClient connect(String key) {
        ApiClient client = new ApiClient().setBasePath(System.getenv("AGENTOS_URL"));
        client.setApiKey(System.getenv(key));
        return client.setReadTimeout(120_000);
    }
}
