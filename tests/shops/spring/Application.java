import java.net.InetSocketAddress;
import javax.sql.DataSource;
import org.eclipse.jetty.server.Server;
import org.eclipse.jetty.servlet.ServletContextHandler;
import org.eclipse.jetty.servlet.ServletHolder;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.transaction.event.TransactionalEventListenerFactory;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.context.support.AnnotationConfigWebApplicationContext;
import org.springframework.web.servlet.DispatcherServlet;
import org.springframework.web.servlet.mvc.method.annotation.RequestMappingHandlerAdapter;
import org.springframework.web.servlet.mvc.method.annotation.RequestMappingHandlerMapping;

/**
 * Runs the examples with the beans that Spring Boot would provide. Arguments: the port, and the JDBC URL. Further
 * arguments are the IDs of orders to place, of which the first is rolled back.
 */
public class Application {
    private static DataSource database;

    public static void main(String[] arguments) throws Exception {
        database = new DriverManagerDataSource(arguments[1]);
        AnnotationConfigWebApplicationContext context = new AnnotationConfigWebApplicationContext();
        context.register(Application.class, OverdueHook.class, OrderService.class, TimeoutPublisher.class,
                RabbitTemplate.class, TransactionalEventListenerFactory.class, RequestMappingHandlerMapping.class,
                RequestMappingHandlerAdapter.class);

        ServletHolder dispatcher = new ServletHolder(new DispatcherServlet(context));
        dispatcher.setInitOrder(0);
        ServletContextHandler handler = new ServletContextHandler();
        handler.addServlet(dispatcher, "/");

        Server server = new Server(new InetSocketAddress("127.0.0.1", Integer.parseInt(arguments[0])));
        server.setHandler(handler);
        server.start();

        for (int index = 2; index < arguments.length; index++) {
            place(context, context.getBean(TransactionTemplate.class), Long.parseLong(arguments[index]), index == 2);
        }
        System.out.println("the shop has started");
    }

    private static void place(ApplicationEventPublisher events, TransactionTemplate transactions, long id,
            boolean rollsBack) {
        transactions.execute(transaction -> {
            new JdbcTemplate(database).update("insert into orders (id, total) values (?, 32)", id);
            events.publishEvent(new OrderPlaced(id));
            if (rollsBack) {
                transaction.setRollbackOnly();
            }
            return null;
        });
    }

    @Bean
    JdbcTemplate jdbc() {
        return new JdbcTemplate(database);
    }

    @Bean
    TransactionTemplate transactions() {
        return new TransactionTemplate(new DataSourceTransactionManager(database));
    }
}
