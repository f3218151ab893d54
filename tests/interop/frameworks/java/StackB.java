import org.openapitools.client.ApiClient;
import org.openapitools.client.api.*;
import org.openapitools.client.model.*;

/** Uses the client of stack-b, and prints what the test compares. */
public class StackB {
    public static void main(String[] args) throws Exception {
        ChatUserMessage message = new ChatUserMessage().role(ChatUserMessage.RoleEnum.USER).content(new ChatContent("/say hi"));
        ChatRequest request = new ChatRequest().model("builtin/echo-1").addMessagesItem(new ChatRequestMessage(message));

        ChatCompletion completion = new ChatApi(connect("AGENTOS_KEY")).chat(request, null, null, null, null);
        System.out.println(completion.getChoices().get(0).getMessage().getContent());
    }

    static ApiClient connect(String key) {
        ApiClient client = new ApiClient().setBasePath(System.getenv("AGENTOS_URL"));
        client.setApiKey(System.getenv(key));
        return client.setReadTimeout(120_000);
    }
}
