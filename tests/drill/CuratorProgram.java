import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryNTimes;

/** A program of the drill: see drill.test.ts. */
public class CuratorProgram {
    public static void main(String[] args) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(args[0], 10_000, 5_000, new RetryNTimes(3, 500));
        client.start();
        CuratorCache cache = CuratorCache.build(client, "/app/setting");
        cache.listenable().addListener((type, before, now) -> {
            say("saw " + (now == null ? "nothing" : new String(now.getData(), StandardCharsets.UTF_8)));
        });
        cache.start();

        for (int number = 1; ; number++) {
            InterProcessMutex lock = new InterProcessMutex(client, "/app/lock");
            try {
                if (!lock.acquire(10, TimeUnit.SECONDS)) continue;
                try {
                    client.create().forPath("/app/curator/n" + number);
                    say("wrote n" + number);
                } finally {
                    lock.release();
                }
            } catch (Exception error) {
                say("failed " + error.getClass().getSimpleName());
                Thread.sleep(100);
            }
        }
    }

    private static void say(String text) {
        System.out.println(text + " " + System.currentTimeMillis());
    }
}
