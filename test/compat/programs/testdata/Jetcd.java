import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.Response;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;
import io.grpc.netty.GrpcSslContexts;
import java.io.File;
import java.util.Objects;
import java.util.Scanner;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;

/**
 * Keeps a watch, a lease, a lock and a leadership, and checks them for each line of its input. At the end of the
 * input, it hands the lock and the leadership over.
 */
public class Jetcd {
  static final ByteSequence KEY = bytes("key"), LEASED = bytes("leased"), LOCK = bytes("lock"), ELECTION = bytes("election");
  static final long TIMEOUT = 30;
  static long term;

  /** The arguments are the endpoints, the CA, the certificate, its key, the user and the password. */
  public static void main(String[] args) {
    try {
      var tls = GrpcSslContexts.forClient().trustManager(new File(args[1])).keyManager(new File(args[2]), new File(args[3]));
      run(Client.builder().endpoints(args[0].split(",")).sslContext(tls.build()).authority("localhost")
          .user(bytes(args[4])).password(bytes(args[5])).build());
      System.exit(0);
    } catch (Throwable failure) {
      failure.printStackTrace();
      System.exit(1);
    }
  }

  static void run(Client client) throws Exception {
    var kv = client.getKVClient();
    var leases = client.getLeaseClient();
    var locks = client.getLockClient();
    var elections = client.getElectionClient();

    long lease = await(leases.grant(15)).getID();
    var renewals = new Semaphore(0);
    leases.keepAlive(lease, Observers.observer(response -> renewals.release()));
    long revision = await(kv.put(LEASED, LEASED, PutOption.builder().withLeaseId(lease).build())).getHeader().getRevision();
    var events = new LinkedBlockingQueue<ByteSequence>();
    client.getWatchClient().watch(KEY, WatchOption.builder().withRevision(revision).build(),
        response -> response.getEvents().forEach(event -> events.add(event.getKeyValue().getValue())));
    var lock = await(locks.lock(LOCK, lease)).getKey();
    var leader = await(elections.campaign(ELECTION, lease, bytes("first"))).getLeader();

    var input = new Scanner(System.in);
    for (long version = 0; input.hasNextLine(); version++) {
      var step = bytes(input.nextLine());
      renewals.drainPermits();
      expect("a renewal", true, renewals.tryAcquire(TIMEOUT, SECONDS));
      var write = kv.txn().If(new Cmp(KEY, Cmp.Op.EQUAL, CmpTarget.version(version))).Then(Op.put(KEY, step, PutOption.DEFAULT));
      expect("the transaction", true, await(write.commit()).isSucceeded());
      expect("the members", 3, await(client.getClusterClient().listMember()).getMembers().size());
      expect("the value", step, await(kv.get(KEY)).getKvs().get(0).getValue());
      expect("the event", step, events.poll(TIMEOUT, SECONDS));
      expect("the lock's keys", 1L, await(kv.get(lock)).getCount());
      await(elections.proclaim(leader, step));
      expect("the leader", step, await(elections.leader(ELECTION)).getKv().getValue());
      System.out.println("passed " + step);
    }

    long rival = await(leases.grant(60)).getID();
    var nextLock = locks.lock(LOCK, rival);
    var nextLeader = elections.campaign(ELECTION, rival, bytes("second"));
    renewals.drainPermits();
    expect("a renewal", true, renewals.tryAcquire(TIMEOUT, SECONDS));
    expect("a second holder", false, nextLock.isDone() || nextLeader.isDone());
    await(locks.unlock(lock));
    await(nextLock);
    await(elections.resign(leader));
    await(nextLeader);
    expect("the leased keys", 1L, await(kv.get(LEASED)).getCount());
    await(leases.revoke(lease));
    expect("the leased keys", 0L, await(kv.get(LEASED)).getCount());
    expect("a further event", null, events.poll());
    System.out.println("passed the handover");
  }

  /** Returns the response of a call, whose term must not be lower than an earlier one. */
  static <T extends Response> T await(Future<T> call) throws Exception {
    T response = call.get(TIMEOUT, SECONDS);
    term = Math.max(term, response.getHeader().getRaftTerm());
    expect("the term", term, response.getHeader().getRaftTerm());
    return response;
  }

  static void expect(String what, Object want, Object got) {
    if (!Objects.equals(want, got)) {
      throw new AssertionError(what + ": got " + got + ", want " + want);
    }
  }

  static ByteSequence bytes(String text) {
    return ByteSequence.from(text, UTF_8);
  }
}
