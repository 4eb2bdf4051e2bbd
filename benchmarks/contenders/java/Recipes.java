import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.JobInfo;
import io.github.conclavehq.conclave.KeyState;
import io.github.conclavehq.conclave.NewJob;
import io.github.conclavehq.conclave.Span;
import io.github.conclavehq.conclave.View;
import io.github.conclavehq.conclave.Watch;
import io.github.conclavehq.conclave.WatchEvent;
import io.github.conclavehq.conclave.Worker;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** Repeats operations, for workload/languages.go. */
public final class Recipes {
    private static final String VALUE = "v".repeat(256);
    private static final Conclave CLIENT = Conclave.connect();
    private static final ExecutorService THREADS = Executors.newCachedThreadPool();

    public static void main(String[] args) {
        try (Scanner input = new Scanner(System.in)) {
            while (input.hasNext()) {
                run(input.next(), input.next(), input.nextInt(), input.nextInt());
                System.out.println("done");
            }
        } catch (Exception failure) {
            failure.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    private static void run(String recipe, String name, int callers, int times) throws Exception {
        if (recipe.equals("work")) {
            CountDownLatch jobs = new CountDownLatch(callers * times);
            Worker worker = CLIENT.queue(name).worker().concurrency(callers).start(job -> jobs.countDown());
            jobs.await();
            worker.close();
            return;
        }
        List<Future<?>> running = new ArrayList<>();
        for (int i = 0; i < callers; i++) {
            String own = name + i;
            running.add(THREADS.submit(() -> {
                for (int n = 0; n < times; n++) {
                    operate(recipe, own);
                }
                return null;
            }));
        }
        for (Future<?> caller : running) {
            caller.get();
        }
    }

    private static void operate(String recipe, String name) throws InterruptedException {
        switch (recipe) {
            case "put" -> CLIENT.put(name, VALUE);
            case "get" -> CLIENT.get("key");
            case "watch" -> {
                try (Watch<WatchEvent> changes = CLIENT.watch(Span.key(name), CLIENT.put(name, VALUE))) {
                    changes.iterator().next();
                }
            }
            case "lock" -> CLIENT.mutex(name).run(hold -> {});
            case "view" -> {
                try (View<KeyState> view = CLIENT.view(name + "/")) {
                    long revision = CLIENT.put(name + "/key", VALUE);
                    for (KeyState state : view) {
                        if (state.revision() >= revision) {
                            break;
                        }
                    }
                }
            }
            case "locks" -> CLIENT.locks(name, name + "/2").run(hold -> {});
            case "inspect" -> CLIENT.mutex(name).info();
            case "barrier" -> CLIENT.barrier(name, 1).run(round -> {});
            case "partitions" -> CLIENT.partitions(name, 16).run(share -> {});
            case "jobs" -> CLIENT.queue("listed").jobs(JobInfo.State.READY).forEach(job -> {});
            case "counter-wait" -> CLIENT.counter(name).await(CLIENT.counter(name).add(1));
            case "election" -> CLIENT.election(name).campaign().close();
            case "enqueue" -> CLIENT.queue(name).enqueue(NewJob.of(VALUE));
            case "register" -> CLIENT.registry().instance(name, "127.0.0.1:80").register().close();
            case "counter" -> CLIENT.counter(name).add(1);
            case "rate" -> CLIENT.rateLimit(name, 1_000_000, Duration.ofSeconds(1)).take(1);
            default -> throw new IllegalArgumentException("unknown recipe " + recipe);
        }
    }
}
