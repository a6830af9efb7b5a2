import java.util.List;
import java.util.Map;
import java.util.Set;
import org.openapitools.client.ApiClient;
import org.openapitools.client.ApiException;
import org.openapitools.client.api.DefaultApi;
import org.openapitools.client.api.DefaultApi.*;
import org.openapitools.client.model.*;

/** Manages an order timeout, and prints one line for each step. */
public class OrderTimeout {
  public static void main(String[] args) throws ApiException {
    var client = new ApiClient();
    client.updateBaseUri(System.getenv("XCRON_URL"));
    client.setRequestInterceptor(r -> r.header("Authorization", "Bearer " + System.getenv("XCRON_API_TOKEN")));
    var api = new DefaultApi(client);
    var url = System.getenv("CALLBACK_URL");

    for (var order : List.of(4711, 4712)) {
      var callback = new NewCallback().url(url).body(Map.of("order", order));
      var timeout = new CreateTask().schedule("in 2d").tags(Set.of("orders")).callback(callback);
      var task = api.putTask(APIPutTaskRequest.newBuilder().taskId("key:订单 " + order).createTask(timeout).build());
      System.out.println("created " + task.getKey());
    }

    // The search finds the order only if this correction keeps its body.
    var correction = new UpdateTask().callback(new UpdateTaskCallback().url(url + "-v2"));
    api.updateTask(APIUpdateTaskRequest.newBuilder().taskId("key:订单 4711").updateTask(correction).build());

    var found = api.listTasks(APIListTasksRequest.newBuilder().payload("4711").build()).getItems();
    for (var task : found) System.out.println("found " + task.getKey());

    var change = new UpdateTask().schedule("2099-01-01T00:00:00Z");
    var moved = api.updateTask(APIUpdateTaskRequest.newBuilder().taskId(found.get(0).getId()).updateTask(change).build());
    System.out.println("moved to " + moved.getNextAt().getYear() + " with tags " + String.join(",", moved.getTags()));

    System.out.println(api.deleteTask(APIDeleteTaskRequest.newBuilder().taskId("key:订单 4711").build()).getState());

    var byTag = new PauseTasksRequest().filter(new PauseTasksRequestFilter().tag("orders"));
    api.cancelTasks(APICancelTasksRequest.newBuilder().pauseTasksRequest(byTag).build());
    System.out.println(api.readTask(APIReadTaskRequest.newBuilder().taskId("key:订单 4712").build()).getState() + " by tag");

    var original = new OriginalCreateTaskRequest()
        .type(OriginalCreateTaskRequest.TypeEnum.NUMBER_2)
        .format("4070908800")
        .callback(new OriginalCreateTaskRequestCallback().url(url));
    var request = APIOriginalCreateTaskRequest.newBuilder().originalCreateTaskRequest(original).build();
    System.out.println("createTask " + api.originalCreateTask(request).getCode());

    System.out.println("members " + api.readCluster().getMembers().size());
  }
}
