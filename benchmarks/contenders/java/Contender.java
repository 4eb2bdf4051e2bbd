import io.github.conclavehq.conclave.ClientBuilder;
import io.github.conclavehq.conclave.Conclave;
import io.github.conclavehq.conclave.Mutex;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.Arrays;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.stream.LongStream;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.redisson.Redisson;
import org.redisson.api.RFencedLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/**
 * Takes locks with one client of Conclave, Curator or Redisson. The arguments are the system, its endpoint, a mode, and
 * the mode's numbers. workload/java.go describes the modes.
 */
public final class Contender {
    private static final int TTL_MS = 10_000;

    interface Lock {
        void run(Callable<?> code) throws Exception;
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, failure) -> {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        int[] numbers = Arrays.stream(args).skip(3).mapToInt(Integer::parseInt).toArray();
        int threadsBefore = threads();
        Function<String, Lock> locks = connect(args[0], args[1], args[2].equals("hold") ? numbers[0] : 0);
        switch (args[2]) {
            case "cycle" -> cycle(locks, numbers[0], numbers[1], numbers[2]);
            case "threads" -> System.out.println(mostThreads(locks, numbers[0], numbers[1]) - threadsBefore);
            case "hold" -> hold(locks);
            default -> throw new IllegalArgumentException("unknown mode " + args[2]);
        }
        System.exit(0);
    }

    private static Function<String, Lock> connect(String system, String endpoint, int graceMs) {
        String address = endpoint.replace("http://", "");
        return switch (system) {
            case "conclave" -> conclave(endpoint, graceMs);
            case "curator" -> curator(address);
            case "redis" -> redisson(address);
            default -> throw new IllegalArgumentException("unknown system " + system);
        };
    }

    private static Function<String, Lock> conclave(String endpoint, int graceMs) {
        ClientBuilder settings = Conclave.builder().endpoints(endpoint).ttl(Duration.ofMillis(TTL_MS));
        Conclave client = (graceMs == 0 ? settings : settings.releaseOnDisconnect(Duration.ofMillis(graceMs))).build();
        return name -> {
            Mutex mutex = client.mutex(name);
            return code -> mutex.run(hold -> code.call());
        };
    }

    private static Function<String, Lock> curator(String address) {
        CuratorFramework client =
                CuratorFrameworkFactory.newClient(address, TTL_MS, TTL_MS, new ExponentialBackoffRetry(100, 10));
        client.start();
        return name -> {
            InterProcessMutex mutex = new InterProcessMutex(client, "/" + name);
            return code -> {
                mutex.acquire();
                code.call();
                mutex.release();
            };
        };
    }

    private static Function<String, Lock> redisson(String address) {
        Config config = new Config().setLockWatchdogTimeout(TTL_MS);
        config.useSingleServer().setAddress("redis://" + address);
        RedissonClient client = Redisson.create(config);
        return name -> {
            RFencedLock lock = client.getFencedLock(name);
            return code -> {
                lock.lockAndGetToken();
                code.call();
                lock.unlock();
            };
        };
    }

    private static void cycle(Function<String, Lock> locks, int callers, int warmupMs, int durationMs)
            throws Exception {
        AtomicInteger holders = new AtomicInteger();
        Callable<?> exclusive = () -> {
            if (holders.incrementAndGet() != 1) {
                throw new IllegalStateException("two threads hold the lock");
            }
            return holders.decrementAndGet();
        };
        long begin = System.nanoTime() + warmupMs * 1_000_000L;
        long end = begin + durationMs * 1_000_000L;
        var tasks = LongStream.range(0, callers)
                .mapToObj(caller -> new FutureTask<>(() -> measure(locks.apply("lock"), exclusive, begin, end)))
                .toList();
        tasks.forEach(task -> new Thread(task).start());
        Duration before = cpuAt(begin);
        Duration cpu = cpuAt(end).minus(before);
        LongStream.Builder all = LongStream.builder();
        for (FutureTask<LongStream> task : tasks) {
            task.get().forEach(all);
        }
        long[] took = all.build().sorted().toArray();
        System.out.println(took.length * 1e3 / durationMs + " " + took[took.length / 2] / 1e6 + " "
                + cpu.toNanos() / 1e3 / took.length);
    }

    /** Returns the times of the cycles that end within a window. */
    private static LongStream measure(Lock lock, Callable<?> code, long begin, long end) throws Exception {
        LongStream.Builder took = LongStream.builder();
        for (long began = System.nanoTime(); began < end; ) {
            lock.run(code);
            long now = System.nanoTime();
            if (now >= begin && now < end) {
                took.add(now - began);
            }
            began = now;
        }
        return took.build();
    }

    private static Duration cpuAt(long nanoTime) throws InterruptedException {
        Thread.sleep(Math.max(0, (nanoTime - System.nanoTime()) / 1_000_000));
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow();
    }

    /** Returns the highest number of other threads while some hold a lock each. */
    private static int mostThreads(Function<String, Lock> locks, int holders, int durationMs) throws Exception {
        CountDownLatch holding = new CountDownLatch(holders);
        for (int i = 0; i < holders; i++) {
            keep(locks.apply("lock" + i), holding::countDown);
        }
        holding.await();
        ManagementFactory.getThreadMXBean().resetPeakThreadCount();
        Thread.sleep(durationMs);
        return ManagementFactory.getThreadMXBean().getPeakThreadCount() - holders;
    }

    private static void hold(Function<String, Lock> locks) {
        for (Scanner names = new Scanner(System.in); names.hasNext(); ) {
            String name = names.next();
            keep(locks.apply(name), () -> System.out.println(name));
        }
    }

    /** Starts a thread that takes a lock, and never releases it. */
    private static void keep(Lock lock, Runnable acquired) {
        Thread holder = new Thread(() -> {
            try {
                lock.run(() -> {
                    acquired.run();
                    Thread.currentThread().join();
                    return null;
                });
            } catch (Exception e) {
                throw new IllegalStateException(e);
            }
        });
        holder.start();
    }

    private static int threads() {
        return ManagementFactory.getThreadMXBean().getThreadCount();
    }
}
