package dev.leasehold;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.logging.Handler;
import java.util.logging.LogRecord;
import java.util.logging.Logger;

/** Records what the library logs until it is closed. */
final class CapturedLog extends Handler implements AutoCloseable {
    private final Logger logger = Logger.getLogger("dev.leasehold");
    private final List<LogRecord> records = new CopyOnWriteArrayList<>();
    private volatile boolean throwing;

    CapturedLog() {
        logger.addHandler(this);
    }

    void throwAfterEachRecord() {
        throwing = true;
    }

    List<LogRecord> matching(String text) {
        return records.stream().filter(record -> record.getMessage().contains(text)).toList();
    }

    synchronized LogRecord await(String text) throws InterruptedException {
        while (matching(text).isEmpty()) wait();
        return matching(text).get(0);
    }

    @Override
    public synchronized void publish(LogRecord record) {
        records.add(record);
        notifyAll();
        if (throwing) throw new IllegalStateException("the handler is broken");
    }

    @Override
    public void flush() {}

    @Override
    public void close() {
        logger.removeHandler(this);
    }
}
