package org.chronik.junit;

/** The broker has refused a control, or a wait has timed out. */
public final class ControlException extends RuntimeException {
    private static final long serialVersionUID = 1;

    private final int status;

    ControlException(String message, int status) {
        super(message);
        this.status = status;
    }

    /** HTTP's status: 408 after a timeout, and 0 if no node serves HTTP. */
    public int status() {
        return status;
    }
}
