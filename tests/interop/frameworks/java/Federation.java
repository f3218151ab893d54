import org.openapitools.client.ApiClient;
import org.openapitools.client.api.*;
import org.openapitools.client.model.*;

/** Uses the client of federation to change one quota of each grant that globex gives to acme. */
public class Federation {
    public static void main(String[] args) throws Exception {
        PeeringsApi peerings = new PeeringsApi(connect("AGENTOS_ADMIN_KEY"));
        Peering peering = peerings.peeringsGet("acme", null, null, null, null, null).getPeering();

        ExportsRequest request = new ExportsRequest();
        for (Grant grant : peering.getExports()) {
            GrantGiven given = new GrantGiven()
                .tenantId(grant.getTenantId())
                .localTenantId(grant.getLocalTenantId())
                .agents(grant.getAgents())
                .maxDataClassification(grant.getMaxDataClassification())
                .quotas(grant.getQuotas().maxConcurrentRuns(7L));
            grant.getScopes().forEach(scope -> given.addScopesItem(GrantGiven.ScopesEnum.fromValue(scope)));
            if (grant.getJournal() != null) {
                given.journal(GrantGiven.JournalEnum.fromValue(grant.getJournal()));
            }
            request.addExportsItem(given);
        }

        ExportsAnswer answer = peerings.peeringsExports("acme", request, null, null, null, null);
        System.out.println("agents " + answer.getExports().get(0).getAgents() + ", unset " + new GrantGiven().getAgents());
    }

    static ApiClient connect(String key) {
        ApiClient client = new ApiClient().setBasePath(System.getenv("AGENTOS_URL"));
        client.setApiKey(System.getenv(key));
        return client.setReadTimeout(120_000);
    }
}
